---
- name: Remove the sysctl file and the module file
  ansible.builtin.import_role:
    name: metal.nodenet.node
    rolespec_validate: false
    public: false
  vars:
    fleet_request: {role: prerequisites, removes: true}
