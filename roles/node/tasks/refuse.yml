---
# This is a task of its own, because Ansible ignores the statistics of a task that fails.
- name: Refuse the change
  metal.nodenet._change_step:
    step: refuse
