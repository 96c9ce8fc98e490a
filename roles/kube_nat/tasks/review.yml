---
- name: Review all hosts
  ansible.builtin.import_tasks: ../../node/tasks/review.yml
