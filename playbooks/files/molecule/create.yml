---
- name: Create
  ansible.builtin.import_playbook: metal.nodenet.molecule.create
