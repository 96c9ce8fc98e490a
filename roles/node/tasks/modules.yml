---
# A configuration that an earlier run has stored would undo this run. So the modules update it, under the same lock and
# guard as their rules, and persistence.yml deletes it at the end.
- name: Look for last-applied configurations
  metal.nodenet.node_agent:
    state: forgotten
    modules: []
    state_dir: "{{ node_state_dir }}"
  check_mode: true
  register: node_stored_before
  # The next tasks report a node that cannot be reached or read.
  failed_when: false
  ignore_unreachable: true
  when: not node_persistence | bool or fleet_removes | default(false)

- name: Manage service rules (kube-proxy)
  ansible.builtin.import_tasks: kube_nat.yml

- name: Manage pod NAT rules and sets (Calico's Felix)
  ansible.builtin.include_tasks: calico_nat.yml
  when:
    - node_calico_nat | bool
    # Each module would wait for the connection again.
    - not kube_nat_result.unreachable_node | default(false)
