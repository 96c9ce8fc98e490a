---
# The playbook rollback runs these tasks.
- name: Read the runs of the node
  metal.nodenet._change_step:
    step: read_runs
- name: Select the run
  metal.nodenet._change_step:
    step: select_run
  run_once: true  # noqa: run-once[task]
  register: fleet_selection
- name: Let the earlier source addresses of pods in
  metal.nodenet._change_step:
    step: hold_for_undo
    arguments: {addresses: "{{ fleet_selection.sources }}"}
  when: fleet_selection.sources | length > 0
  run_once: "{{ not fleet_selection.sources | default([]) }}"  # noqa: run-once[task]
- name: Roll back
  metal.nodenet._change_step:
    step: undo_run
- name: Try the expected connections
  metal.nodenet._change_step:
    step: try_undone
  when: fleet_selection.undoes
  run_once: "{{ not fleet_selection.undoes | default(false) }}"  # noqa: run-once[task]
- name: Name what fails after the rollback
  metal.nodenet._change_step:
    step: end_undo
  run_once: true  # noqa: run-once[task]
