---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../../playbooks/tasks/check_ansible.yml

- name: Review all hosts
  ansible.builtin.import_role:
    name: metal.nodenet.node
    rolespec_validate: false
    public: false
  check_mode: true
  vars:
    fleet_request: {role: kube_nat, is_first_play: true}
