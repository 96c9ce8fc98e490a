---
- name: Block traffic to unused service addresses
  metal.nodenet.service_loop_block:
    bgp_configuration: "{{ lookup('ansible.builtin.file', ranges) | from_yaml }}"
    action: "{{ block_action | default(omit) }}"
    dataplane: "{{ calico_dataplane }}"
    backend: "{{ netfilter_backend }}"
  register: applied

- name: Check the reported status
  ansible.builtin.include_tasks: "{{ shared_directory }}/tasks/check_changed.yml"
  vars:
    reported_changed: "{{ applied is changed }}"

- name: Check that the rules are on the selected dataplane only
  ansible.builtin.command:
    argv: [rules.py, dataplane, "{{ calico_dataplane }}"]
  changed_when: false
