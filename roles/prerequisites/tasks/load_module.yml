---
- name: Load br_netfilter
  ansible.builtin.command:
    argv: [modprobe, br_netfilter]
    creates: /proc/sys/net/bridge/bridge-nf-call-iptables

- name: Inspect the node again
  ansible.builtin.import_tasks: inspect.yml
