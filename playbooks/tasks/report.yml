---
# Prints one table for all nodes.
- name: Summarise the results of all nodes
  nodenet_summarise:
    results_dir: "{{ nodenet_results_dir }}"
    hosts: "{{ ansible_play_hosts_all }}"
    error_variable: fleet_error
    dest: "{{ fleet_dest }}"
    snapshot: "{{ fleet_snapshot }}"
    audit: "{{ fleet_playbook in ['verify', 'collect'] }}"
    readiness: "{{ fleet_playbook == 'nftables_readiness' }}"
    survey: "{{ fleet_round.survey | default('') }}"
    publish: "{{ fleet_playbook == 'verify' }}"
  run_once: true
  register: fleet_report
