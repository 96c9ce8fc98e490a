---
- name: Apply floating IPs
  metal.nodenet.floating_ip:
    cluster: "{{ pods_file }}"
    mappings: "{{ mappings | default(omit) }}"
    node_name: "{{ inventory_hostname }}"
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
