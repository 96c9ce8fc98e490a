---
- name: Confirm the change and stop the rollback timer
  metal.nodenet.change_step:
    step: confirm
    arguments:
      run_id: "{{ fleet_run_id }}"
      has_trials: "{{ fleet_decision.has_trials }}"
  tags: [always]
  register: fleet_confirmation
  when:
    - fleet_is_armed
    - not ansible_check_mode
