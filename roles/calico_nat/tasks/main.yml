---
- name: Manage pod NAT rules and sets
  ansible.builtin.import_role:
    name: metal.nodenet.node
    rolespec_validate: false
    public: false
  vars:
    fleet_request: {role: calico_nat}
