---
- name: Judge the changes
  ansible.builtin.import_tasks: judge.yml

# For node_probe_expectations. The tasks of the modules then only return their results.
- name: Write under a guard
  ansible.builtin.include_tasks: guard/main.yml
  when: node_review_ended.needs_guard | default(false)
  tags: [nodenet, always]
