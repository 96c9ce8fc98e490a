---
# The last task of the first batch has divided the other hosts again.
- name: Look up the new batches
  metal.nodenet._change_step:
    step: batches
  register: fleet_verdict
  run_once: true  # noqa: run-once[task]

- name: Write the next canary
  ansible.builtin.include_tasks: canary.yml
