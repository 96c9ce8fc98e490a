---
# Internal variables of the playbooks, derived from those that users set.
# Paths of the user are relative to the directory in which ansible-playbook was started.
fleet_dir: "{{ nodenet_dir | default((inventory_dir | default('~', true)) ~ '/.nodenet') | expanduser | realpath }}"
fleet_plan_file: "{{ nodenet_plan | expanduser | realpath }}"
fleet_state_dir: "{{ node_state_dir | default('/var/lib/nodenet') }}"
fleet_prepares: "{{ node_prerequisites | default(true) | bool and node_state | default('present') == 'present' }}"
# One expression, because ansible-core 2.18 turns a template that gives none into an empty text. Only playbooks that
# change nothing get the groups, with which they guess the cluster of a kubespray inventory.
fleet_source: >-
  {{ {'file': nodenet_cluster_file | default(none),
      'objects': nodenet_cluster_objects | default(none),
      'api': nodenet_cluster_api | default(none),
      'select': nodenet_select | default(none),
      'inventory': nodenet_inventory_cluster | default(none),
      'plan': fleet_input_plan,
      'snapshots': fleet_dir ~ '/snapshots',
      'groups': groups if fleet_reads_only | default(false) and not fleet_own_input else none,
      'inventory_dir': inventory_dir | default(none)} | metal.nodenet.cluster_source }}
fleet_input_plan: "{{ fleet_plan_file if fleet_by_plan and nodenet_planned_input | default(false) | bool else '' }}"
fleet_own_input: >-
  {{ fleet_snapshot.path is not defined and
     node_cluster | default(kube_nat_cluster) | default(calico_nat_cluster) | default(kube_nat_services) is defined }}
# Audits set fleet_ignore_plan, because nodenet_plan may be set in the inventory.
fleet_by_plan: "{{ not fleet_ignore_plan | default(false) and nodenet_plan | default('') | length > 0 }}"
fleet_current_endpoints: "{{ nodenet_current_endpoints | default(false) | bool }}"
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
# The modules save their results and errors for the report, below Ansible's temporary directory.
nodenet_results_dir: nodenet-results
nodenet_results_only: true
fleet_run_id: "{{ fleet_snapshot.run_id }}"
fleet_is_armed: "{{ fleet_written.armed | default('') == fleet_run_id }}"
fleet_is_confirmed: "{{ fleet_confirmation.guard.run_id | default('') == fleet_run_id }}"
