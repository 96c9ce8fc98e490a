---
- name: Remove
  hosts: node-1
  tasks:
    - name: Remove all rules and sets of the module
      metal.nodenet.ingress_filter:
        state: absent
      register: removed
      failed_when: removed is failed or removed is not changed

    - name: Check the rules
      ansible.builtin.include_tasks: ../shared/tasks/check_rules_removed.yml

- name: Check that all clients get in again
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_removed }}"
