---
# checked_write.yml without the tasks that a batch without probes and connections would skip.
- name: Start the rollback timer, and write the rules
  metal.nodenet._change_step:
    step: write

- name: Confirm the change and stop the rollback timer
  metal.nodenet._change_step:
    step: confirm
