---
- name: Check whether the unit is installed
  ansible.builtin.stat:
    path: "{{ follow_unit_dir }}/nodenet-follow.service"
  register: follow_unit
