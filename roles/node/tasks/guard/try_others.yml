---
# An empty name stands for the controller. A sender without a result keeps the batch from being confirmed.
- name: Try the expected connections from other hosts
  metal.nodenet.change_step:
    step: try_other
    arguments:
      host: "{{ fleet_sender }}"
      phase: "{{ fleet_phase }}"
  delegate_to: "{{ fleet_sender or omit }}"
  loop: "{{ fleet_senders.hosts | default([]) }}"
  loop_control:
    loop_var: fleet_sender
    label: "{{ fleet_sender or 'the controller' }}"
  run_once: true  # noqa: run-once[task]
  ignore_errors: true  # noqa: ignore-errors
  ignore_unreachable: true
  tags: [always]
