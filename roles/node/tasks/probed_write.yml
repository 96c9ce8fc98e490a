---
# checked_write.yml without the tasks that a batch without connections would skip.
- name: Start the rollback timer, and write the rules
  metal.nodenet._change_step:
    step: write

- name: Run the probes
  ansible.builtin.include_tasks: "{{ 'probe_tasks' if fleet_turn.probe_tasks | default(true) else 'probes' }}.yml"
  when: fleet_turn.probes is truthy or fleet_turn.probe_tasks is truthy

- name: Confirm the change and stop the rollback timer
  metal.nodenet._change_step:
    step: confirm
