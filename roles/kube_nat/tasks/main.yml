---
- name: Look at the node, and run the steps with the values that were judged
  vars:
    nodenet_has_look: true
  block:
    - name: Begin the review
      ansible.builtin.import_tasks: ../../node/tasks/begin_review.yml

    - name: Apply rules and sets
      ansible.builtin.import_tasks: rules.yml

    - name: End the review
      ansible.builtin.import_tasks: ../../node/tasks/end_review.yml
