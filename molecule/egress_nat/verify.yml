---
- name: Test the source addresses
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_applied }}"
