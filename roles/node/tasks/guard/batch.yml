---
# One batch of the role. That of apply is playbooks/tasks/apply_node.yml.
- name: Write under a guard
  # Whatever the play says, a failure must lead to the rollback.
  ignore_errors: false
  ignore_unreachable: false
  any_errors_fatal: false
  # This replaces the value of rollout.yml.
  throttle: "{{ node_review_ended.batch.forks }}"
  vars:
    fleet_applying: true
  block:
    - name: Try the expected connections before the write of {{ node_review_ended.batch.title }}
      metal.nodenet._change_step:
        step: begin_write
      register: fleet_decision
      tags: [always]

    - name: Change the rules
      ansible.builtin.import_tasks: tried_write.yml
  rescue:
    - name: Roll back
      ansible.builtin.import_tasks: roll_back.yml

- name: Take back a node whose floating IP has not arrived on the other one
  metal.nodenet._change_step:
    step: take_back
  when: fleet_decision.has_partner | default(false)
  run_once: "{{ not fleet_batch.has_partners | default(true) }}"  # noqa: run-once[task]
  vars:
    fleet_applying: true
  tags: [always]

- name: Stop unless the batch is confirmed
  metal.nodenet._change_step:
    step: end_batch
    arguments:
      is_first: "{{ node_review_ended.batch.is_first }}"
  register: fleet_batch
  run_once: true  # noqa: run-once[task]
  tags: [always]
