---
- name: Fail if a node is broken, differs or could not be checked
  ansible.builtin.fail:
    msg: "{{ fleet_report.failure }}"
  run_once: true
  when: fleet_report.failure | length > 0
