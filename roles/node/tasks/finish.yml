---
# The rounds after those of batch.yml: the confirmations that had to wait for others, or the way back.
- name: Take the next step
  block:
    - name: "{{ lookup('metal.nodenet._conductor', 'title') }}"
      metal.nodenet._change_step:
        step: finish
  rescue:
    - name: Note the failure
      metal.nodenet._change_step:
        step: note_failure
        arguments:
          title: "{{ fleet_batch['title'] }}"
          failure:
            name: "{{ ansible_failed_task.name }}"
            action: "{{ ansible_failed_task.action }}"
            result: "{{ ansible_failed_result }}"

- name: Try the broken connections again
  metal.nodenet._change_step:
    step: try
    arguments: {step: try_again, sender: "{{ fleet_item }}"}
  loop: "{{ lookup('metal.nodenet._conductor', 'senders', 'try_again').get(inventory_hostname, []) }}"
  loop_control:
    loop_var: fleet_item
    label: "{{ fleet_item or 'the controller' }}"
  delegate_to: "{{ omit if fleet_item in ['', inventory_hostname] else fleet_item }}"
  run_once: "{{ not lookup('metal.nodenet._conductor', 'senders', 'try_again') }}"  # noqa: run-once[task]
  # The outcome says that the effect of the rollback is unknown.
  ignore_errors: true  # noqa: ignore-errors
  ignore_unreachable: true

- name: Take the steps that remain
  ansible.builtin.include_tasks: finish.yml
  when: inventory_hostname in lookup('metal.nodenet._conductor', 'unfinished')
  run_once: "{{ not lookup('metal.nodenet._conductor', 'unfinished') }}"  # noqa: run-once[task]

- name: Stop unless the batch is confirmed
  metal.nodenet._change_step:
    step: end_batch
  when: fleet_turn.is_helper is undefined
  run_once: "{{ fleet_turn.is_helper is undefined }}"  # noqa: run-once[task]
