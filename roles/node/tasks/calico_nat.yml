---
- name: Manage pod NAT rules and sets (Calico's Felix)
  ansible.builtin.import_role:
    name: metal.nodenet.calico_nat
    tasks_from: rules
    rolespec_validate: false
    defaults_from: node
    public: false
  vars:
    nodenet_node_options: true
