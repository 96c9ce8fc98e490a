---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../../playbooks/tasks/check_ansible.yml

- name: Install or remove the node agent and its systemd units
  ansible.builtin.import_role:
    name: metal.nodenet.node
    rolespec_validate: false
    public: false
  vars:
    fleet_request: {role: persistence}
