---
# The same tasks as in the real run, so tags and module_defaults have the same effect.
- name: Determine the changes
  ansible.builtin.include_tasks: "{{ role_path }}/tasks/rules.yml"
  tags: [nodenet, always]

- name: Judge the changes
  ansible.builtin.import_tasks: end_review.yml
