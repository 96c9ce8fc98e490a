---
- name: Apply the source addresses
  metal.nodenet.egress_nat:
    cluster: cluster.yml
    entries: "{{ egress_entries }}"
    node_name: "{{ inventory_hostname }}"
  register: applied

- name: Check the reported status
  ansible.builtin.include_tasks: "{{ shared_directory }}/tasks/check_changed.yml"
  vars:
    reported_changed: "{{ applied is changed }}"
