---
- name: Look for last-applied configurations, if tags have left that out
  ansible.builtin.include_tasks:
    file: stored.yml
    apply:
      tags: [nodenet, calico_nat]
  when:
    - not node_persistence | bool or fleet_removes | default(false)
    - node_stored_before is not defined or node_stored_before is skipped
  tags: [nodenet, calico_nat]

- name: Manage pod NAT rules and sets (Calico's Felix)
  ansible.builtin.import_role:
    name: metal.nodenet.calico_nat
    tasks_from: rules
    rolespec_validate: false
    defaults_from: node
    public: false
  vars:
    nodenet_node_options: true
