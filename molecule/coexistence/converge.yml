---
- name: Converge
  hosts: nodes:!node-3
  vars:
    cluster: cluster.yml
  tasks:
    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml

    - name: Check the reported status
      ansible.builtin.include_tasks: ../shared/tasks/check_changed.yml
      vars:
        reported_changed: "{{ any_change }}"
