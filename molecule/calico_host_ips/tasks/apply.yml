---
- name: Apply the set of the node's own addresses
  metal.nodenet.calico_host_ips:
    exclude_interfaces: [kube-ipvs0, /^extra/]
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
