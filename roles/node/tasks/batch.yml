---
- name: Write a batch
  # Whatever the play says, a failure must lead to the rollback.
  ignore_errors: false
  ignore_unreachable: false
  any_errors_fatal: false
  # This replaces the value of rollout.yml.
  throttle: "{{ fleet_verdict.forks }}"
  block:
    - name: Begin {{ fleet_verdict.canary[inventory_hostname] | default(fleet_verdict.later[inventory_hostname]) }}
      metal.nodenet._change_step:
        step: begin
      register: fleet_turn

    - name: Change the nodes
      ansible.builtin.include_tasks: "{{ fleet_verdict.write | default('checked_write') }}.yml"
  rescue:
    # The last task of the batch reports the error.
    - name: Roll back
      metal.nodenet._change_step:
        step: undo
        arguments:
          failure:
            name: "{{ ansible_failed_task.name }}"
            action: "{{ ansible_failed_task.action }}"
            result: "{{ ansible_failed_result }}"
      register: fleet_undone

    - name: Find out whether the rollback has helped
      ansible.builtin.include_tasks: try_again.yml
      when: fleet_undone.tries_again

- name: Take back a node whose floating IP has not arrived on the other one
  metal.nodenet._change_step:
    step: take_back
  when: fleet_turn.has_partner | default(false)
  run_once: "{{ not fleet_verdict.has_moves }}"  # noqa: run-once[task]

- name: Stop unless the batch is confirmed
  metal.nodenet._change_step:
    step: end_batch
    arguments:
      is_first: "{{ inventory_hostname in fleet_verdict.canary }}"
  register: fleet_batch
  run_once: true  # noqa: run-once[task]
