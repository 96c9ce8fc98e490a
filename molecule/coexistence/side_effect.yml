---
- name: Apply a changed cluster, with rules of other programs before and after our jumps
  hosts: nodes:!node-3
  vars:
    cluster: cluster-changed.yml
  tasks:
    - name: Add the other rules
      ansible.builtin.include_tasks: tasks/foreign_rules.yml
      vars:
        rule_action: add

    - name: Save all rules
      ansible.builtin.command:
        argv: [rules.py, save, with-foreign-rules]
      changed_when: false

    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml

    - name: Check that the other rules did not change
      ansible.builtin.command:
        argv: [rules.py, foreign, with-foreign-rules]
      changed_when: false

    - name: Delete the other rules
      ansible.builtin.include_tasks: tasks/foreign_rules.yml
      vars:
        rule_action: delete

    - name: Check the reported status
      ansible.builtin.include_tasks: ../shared/tasks/check_changed.yml
      vars:
        reported_changed: "{{ any_change }}"

- name: Test the changed cluster
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed + checks_firewalls }}"
