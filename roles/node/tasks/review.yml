---
# Judges the changes of all hosts, and writes nothing. A play with batches follows a play with these tasks.
- name: Review all hosts
  check_mode: true
  vars:
    nodenet_has_look: review
  block:
    - name: Begin the review
      ansible.builtin.import_tasks: begin_review.yml

    - name: End the review
      ansible.builtin.import_tasks: end_review.yml
