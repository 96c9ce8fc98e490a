---
- name: Destroy
  ansible.builtin.import_playbook: metal.nodenet.molecule.destroy
