---
- name: Confirm the change and stop the rollback timer
  metal.nodenet.commit_guard:
    state: confirmed
    run_id: "{{ fleet_run_id }}"
    state_dir: "{{ fleet_state_dir }}"
  register: fleet_confirmation
  when:
    - fleet_is_armed
    - not ansible_check_mode
