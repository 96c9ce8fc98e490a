---
- name: Review the changes of all hosts
  tags: [nodenet, always]
  block:
    - name: Determine the joint effect of the modules
      metal.nodenet._change_step:
        step: join_modules

    # Without run_once, which would skip all hosts if a condition around the role is false for the first.
    - name: Summarise the changes
      metal.nodenet._change_step:
        step: summarise
      register: node_review_ended
