---
# --skip-tags skips a task that has any of the tags, so no task has those of both roles.
- name: Look for last-applied configurations
  ansible.builtin.import_tasks: stored.yml
  when: not node_persistence | bool or fleet_removes | default(false)
  tags: [nodenet, kube_nat]

- name: Manage service rules (kube-proxy)
  ansible.builtin.import_tasks: kube_nat.yml

- name: Manage pod NAT rules and sets (Calico's Felix)
  ansible.builtin.include_tasks: calico_nat.yml
  when:
    - node_calico_nat | bool
    # Each module would wait for the connection again.
    - not kube_nat_result.unreachable_node | default(false)
  tags: [nodenet, calico_nat]
