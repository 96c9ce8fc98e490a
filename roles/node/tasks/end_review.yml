---
- name: Review the changes in check mode
  ansible.builtin.include_tasks: judge_check.yml
  when: node_look.is_check | default(false)
  tags: [nodenet, always]
