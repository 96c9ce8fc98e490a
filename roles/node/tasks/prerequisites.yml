---
- name: Install packages, load the kernel module and set sysctls
  ansible.builtin.import_role:
    name: metal.nodenet.prerequisites
    # The task checks the same variables. The check of the role would be a task of its own.
    rolespec_validate: false
    defaults_from: node
    public: false
