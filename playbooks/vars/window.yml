---
# Internal variables of apply.yml and rollback.yml.
fleet_state_dir: "{{ node_state_dir | default('/var/lib/nodenet') }}"
fleet_prepares: "{{ node_prerequisites | default(true) | bool and node_state | default('present') == 'present' }}"
# The settings of apply.yml: see plugins/plugin_utils/change/window.py.
fleet_window:
  strict: "{{ nodenet_strict | default(false) }}"
  plan: "{{ nodenet_plan | default('') }}"
  plan_file: "{{ fleet_plan_file if fleet_by_plan else '' }}"
  planned_input: "{{ nodenet_planned_input | default(false) }}"
  current_endpoints: "{{ nodenet_current_endpoints | default(false) }}"
  refuse: "{{ nodenet_refuse | default([]) }}"
  # With the filter default, ansible-core 2.18 would drop all probes if one of them used an undefined variable.
  probes: "{{ nodenet_probes if query('ansible.builtin.varnames', '^nodenet_probes$') else [] }}"
  probe_tasks: "{{ nodenet_probe_tasks | default('') }}"
  commit_confirm: "{{ nodenet_commit_confirm | default(true) }}"
  commit_confirm_timeout: "{{ nodenet_commit_confirm_timeout | default(120) }}"
fleet_commit_confirm: "{{ nodenet_commit_confirm | default(true) | bool }}"
fleet_run_id: "{{ fleet_snapshot.run_id }}"
fleet_is_armed: "{{ fleet_written.armed | default('') == fleet_run_id }}"
fleet_is_confirmed: "{{ fleet_confirmation.guard.run_id | default('') == fleet_run_id }}"
