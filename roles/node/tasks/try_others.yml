---
# An empty name stands for the controller. A sender without a result keeps the batch from being confirmed.
- name: Try the expected connections from other hosts
  metal.nodenet._change_step:
    step: try_other
    arguments:
      host: "{{ fleet_item }}"
  delegate_to: "{{ fleet_item or omit }}"
  loop: "{{ fleet_batch.hosts | default([]) }}"
  loop_control:
    loop_var: fleet_item
    label: "{{ fleet_item or 'the controller' }}"
  run_once: true  # noqa: run-once[task]
  ignore_errors: true  # noqa: ignore-errors
  ignore_unreachable: true
