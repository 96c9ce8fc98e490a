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
    # What a plan tells its reviewer. The settings are named, because each host can have its own values.
    window:
      inventory: "{{ ansible_inventory_sources }}"
      hosts: "{{ fleet_hosts }}"
      limit: "{{ ansible_limit | default('') }}"
      settings:
        strict: {variable: nodenet_strict, default: false}
        batches: {variable: nodenet_serial, default: [1, 20%, 100%]}
        guard: {variable: nodenet_commit_confirm, default: true}
        guard_timeout: {variable: nodenet_commit_confirm_timeout, default: 120}
        probes: {variable: nodenet_probes, default: []}
        probe_tasks: {variable: nodenet_probe_tasks, default: ""}
      refusals: [nodenet_refuse, node_refuse, kube_nat_refuse, calico_nat_refuse]
  run_once: true
  register: fleet_report
