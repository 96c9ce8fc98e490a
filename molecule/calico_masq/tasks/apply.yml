---
- name: Apply masquerading
  metal.nodenet.calico_masq:
    cluster: "{{ pools }}"
    node_name: "{{ inventory_hostname }}"
    nat_outgoing_address: "{{ nat_outgoing_address | default(omit) }}"
    nat_port_range: "{{ nat_port_range | default(omit) }}"
    interface_filter: "{{ interface_filter | default(omit) }}"
    exclusions: "{{ exclusions | default(omit) }}"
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
