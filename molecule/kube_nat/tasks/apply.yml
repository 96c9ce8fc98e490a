---
- name: Apply the services of the cluster
  metal.nodenet.kube_nat_chains:
    cluster: "{{ cluster }}"
    node_name: "{{ inventory_hostname }}"
    detect_local:
      mode: cluster_cidr
      cidrs: [10.244.0.0/16, "fd00:10:244::/48"]
    nodeport_addresses: "{{ nodeport_addresses | default(all_nodeport_addresses) | default(omit) }}"
    mode: "{{ proxy_mode | default(omit) }}"
    backend: "{{ netfilter_backend }}"
  register: applied

- name: Check the reported status
  ansible.builtin.include_tasks: "{{ shared_directory }}/tasks/check_changed.yml"
  vars:
    reported_changed: "{{ applied is changed }}"
