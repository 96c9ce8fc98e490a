---
# Ansible evaluates this path while it parses the playbook. See plugin_utils/change/role/playbook_start.py.
- name: Enter the command in the log
  ansible.builtin.import_tasks:
    file: "{{ 'no_tasks.yml' | metal.nodenet._enter_command }}"
