---
- name: Remove
  hosts: nodes
  vars:
    state: absent
  tasks:
    - name: Remove everything
      ansible.builtin.import_tasks: tasks/apply.yml

    - name: Check the rules
      ansible.builtin.include_tasks: ../shared/tasks/check_rules_removed.yml

    - name: Check files and units
      ansible.builtin.include_tasks: ../shared/tasks/check_files_removed.yml
