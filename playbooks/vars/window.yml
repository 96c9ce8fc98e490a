---
# Internal variables of apply.yml and rollback.yml.
fleet_state_dir: "{{ node_state_dir | default('/var/lib/nodenet') }}"
fleet_prepares: "{{ node_prerequisites | default(true) | bool and node_state | default('present') == 'present' }}"
fleet_run_id: "{{ fleet_snapshot.run_id }}"
fleet_is_armed: "{{ fleet_written.armed | default('') == fleet_run_id }}"
fleet_is_confirmed: "{{ fleet_confirmation.guard.run_id | default('') == fleet_run_id }}"
