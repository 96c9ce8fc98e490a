---
- name: Install packages, load the kernel module and set sysctls
  ansible.builtin.import_role:
    name: metal.nodenet.prerequisites
    defaults_from: node
    public: false
  vars:
    # route_localnet.yml runs after the rules are written, in this run or in the apply that follows prepare.
    fleet_rules_follow: "{{ node_prerequisites }}"
