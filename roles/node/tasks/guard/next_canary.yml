---
# The first batch has shown nothing, so its last task has divided the other hosts again.
- name: Look up the new batch
  metal.nodenet._change_step:
    step: own_batch
  register: node_review_ended
  tags: [always]

- name: Write the next canary
  ansible.builtin.include_tasks: canary.yml
  tags: [always]
