---
# Internal variables of the playbooks, derived from those that users set.
# Paths of the user are relative to the directory in which ansible-playbook was started.
fleet_dir: "{{ nodenet_dir | default((inventory_dir | default('~', true)) ~ '/.nodenet') | expanduser | realpath }}"
fleet_plan_file: "{{ nodenet_plan | expanduser | realpath }}"
fleet_state_dir: "{{ node_state_dir | default('/var/lib/nodenet') }}"
fleet_persistence: "{{ node_persistence | default(true) | bool }}"
fleet_has_own_source: >-
  {{ nodenet_cluster_file is defined or nodenet_cluster_objects is defined or nodenet_cluster_api is defined }}
# Without these variables, the cluster is read from the source of the inventory plugin metal.nodenet.cluster.
fleet_inventory_cluster: "{{ {} if fleet_has_own_source else nodenet_inventory_cluster | default({}) }}"
fleet_has_source: "{{ fleet_has_own_source or fleet_inventory_cluster | length > 0 }}"
# plan.yml and verify.yml set fleet_ignore_plan, because nodenet_plan may be set in the inventory.
fleet_by_plan: "{{ not fleet_ignore_plan | default(false) and nodenet_plan | default('') | length > 0 }}"
# Use the snapshot of the plan instead of the current cluster.
fleet_planned_input: "{{ fleet_by_plan and nodenet_planned_input | default(false) | bool }}"
fleet_planned_snapshot: >-
  {{ fleet_dir }}/snapshots/cluster-{{ (fleet_plan_file | metal.nodenet.read_plan).sha256 }}.json.gz
# Plans and audits show all effects.
node_refuse: "{{ [] if fleet_ignore_plan | default(false) else nodenet_refuse | default([]) }}"
fleet_commit_confirm: "{{ nodenet_commit_confirm | default(true) | bool }}"
# The modules save their results and errors for the report, below Ansible's temporary directory.
nodenet_results_dir: "{{ '' if fleet_applying | default(false) else 'nodenet-results' }}"
nodenet_results_only: true
# Errors outside of the modules, by host.
fleet_errors: >-
  {{ dict(ansible_play_hosts_all | zip(ansible_play_hosts_all | map('extract', hostvars, 'fleet_error')
     | map('default', ''))) }}
# The results of all modules on this host. Modules that did not run have an empty or skipped result.
fleet_module_results: >-
  {{ [kube_nat_result | default({}), calico_nat_masq_result | default({}), calico_nat_floating_ip_result | default({}),
      calico_nat_service_loop_block_result | default({}), calico_nat_host_ips_result | default({})] }}
fleet_unreachable: >-
  {{ fleet_module_results | selectattr('unreachable', 'defined') | selectattr('unreachable') | length > 0 }}
fleet_changes: "{{ fleet_module_results | selectattr('changed', 'defined') | selectattr('changed') | length > 0 }}"

# ---- verify.yml ----

# The result of cluster_snapshot, where a play computes its hosts. --syntax-check has no hostvars.
fleet_any_snapshot: >-
  {{ {} if hostvars is undefined
     else groups['all'] | map('extract', hostvars, 'fleet_snapshot') | select('defined') | first | default({}) }}
# Calico's rules are compared where the user wants that. By default, this is where the cluster has Calico.
fleet_calico: >-
  {{ hostvars[inventory_hostname].node_calico_nat | default(fleet_any_snapshot.calico | default(false)) | bool }}
fleet_any_calico: >-
  {{ hostvars is defined and groups['all'] | map('extract', hostvars, 'node_calico_nat') | map('default',
     fleet_any_snapshot.calico | default(false)) | map('bool') | select | list | length > 0 }}
fleet_recheck_delay: "{{ nodenet_recheck_delay | default(10) | int }}"
# Only the API can have new data. Files and lists of objects would be the same if they were read again.
fleet_recheck: >-
  {{ fleet_recheck_delay | int > 0 and not nodenet_saves | default('')
     and fleet_any_snapshot.source | default('') is match('https?://') }}
fleet_recheck_hosts: "{{ 'nodenet-results' | metal.nodenet.differing_hosts if fleet_recheck else [] }}"
