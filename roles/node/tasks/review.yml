---
# Judges the changes of all hosts, and writes nothing. A play with serial follows a play with these tasks.
- name: Review all hosts
  ansible.builtin.import_tasks: main.yml
  check_mode: true
  vars:
    fleet_request: {is_first_play: true}
