---
# The rules stay on the node, and the node agent too: the role persistence may use it.
- name: Stop the program, and remove its unit and its credentials
  metal.nodenet._persist_rules:
    state: without_follow
    state_dir: "{{ follow_state_dir }}"
    unit_dir: "{{ follow_unit_dir }}"
