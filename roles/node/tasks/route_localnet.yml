---
# After the rules are written, they show whether the node needs this sysctl.
- name: Set route_localnet if the new rules need it
  ansible.builtin.import_role:
    name: metal.nodenet.prerequisites
    tasks_from: after_rules
    defaults_from: node
    public: false
