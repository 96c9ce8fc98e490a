---
# This is a task of its own, because Ansible ignores the statistics of a task that fails.
- name: Refuse losses
  metal.nodenet._change_step:
    step: refuse
  when: node_review_ended.refusal | default('') is truthy
  tags: [nodenet, always]
