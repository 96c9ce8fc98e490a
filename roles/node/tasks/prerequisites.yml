---
- name: Install packages, load the kernel module and set sysctls
  ansible.builtin.import_role:
    name: metal.nodenet.prerequisites
    defaults_from: node
    public: false
