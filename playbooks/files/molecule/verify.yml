---
- name: Verify
  ansible.builtin.import_playbook: metal.nodenet.molecule.verify
