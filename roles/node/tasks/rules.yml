---
- name: Manage service rules (kube-proxy)
  ansible.builtin.import_tasks: kube_nat.yml

- name: Manage pod NAT rules and sets (Calico's Felix)
  ansible.builtin.include_tasks: calico_nat.yml
  when:
    - node_calico_nat | bool
    # Each module would wait for the connection again.
    - not kube_nat_result.unreachable_node | default(false)
  tags: [nodenet, calico_nat]
