---
- name: Apply the filter
  metal.nodenet.ingress_filter:
    cluster: "{{ scenario_directory }}/../egress_nat/files/cluster.yml"
    entries: "{{ ingress_entries }}"
    # Converge must also work on containers that have other rules, such as those of a mutation.
    refuse: []
    node_name: "{{ inventory_hostname }}"
  register: applied

- name: Check the reported status
  ansible.builtin.include_tasks: "{{ shared_directory }}/tasks/check_changed.yml"
  vars:
    reported_changed: "{{ applied is changed }}"
