---
- name: Install or remove the node agent and its systemd units
  ansible.builtin.import_role:
    name: metal.nodenet.node
    rolespec_validate: false
    public: false
  vars:
    fleet_request: {role: persistence}
