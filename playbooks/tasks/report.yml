---
# Prints one table for all nodes.
- name: Summarise the results of all nodes
  nodenet_summarise:
    results_dir: "{{ nodenet_results_dir }}"
    hosts: "{{ ansible_play_hosts_all }}"
    error_variable: fleet_error
    dest: "{{ fleet_dest }}"
    snapshot: "{{ fleet_snapshot }}"
    audit: "{{ fleet_audit | default(false) }}"
    ignore: "{{ nodenet_ignore | default(omit) }}"
    fail_on: "{{ nodenet_fail_on | default(omit) }}"
    readiness: "{{ fleet_readiness | default(false) }}"
    survey: "{{ fleet_round.survey | default('') }}"
    publish: "{{ fleet_publishes | default(false) }}"
  run_once: true
  register: fleet_report
