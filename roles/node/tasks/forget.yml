---
- name: Stop restoring after reboots and flushes
  ansible.builtin.import_tasks: persistence.yml
