---
- name: Converge
  ansible.builtin.import_playbook: metal.nodenet.molecule.converge
