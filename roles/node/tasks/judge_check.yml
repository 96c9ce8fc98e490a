---
- name: Judge the changes
  ansible.builtin.import_tasks: judge.yml

- name: Refuse losses
  ansible.builtin.import_tasks: refuse.yml
