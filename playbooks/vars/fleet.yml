---
# Internal variables of the playbooks, derived from those that users set. Ansible parses this file for each host.
# Paths of the user are relative to the directory in which ansible-playbook was started.
fleet_dir: "{{ nodenet_dir | default((inventory_dir | default('~', true)) ~ '/.nodenet') | expanduser | realpath }}"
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
# Audits set fleet_ignore_plan, because nodenet_plan may be set in the inventory.
fleet_input_plan: >-
  {{ nodenet_plan | expanduser | realpath if not fleet_ignore_plan | default(false)
     and nodenet_plan | default('') is truthy and nodenet_planned_input | default(false, true) | bool else '' }}
fleet_own_input: >-
  {{ (fleet_snapshot.path is not defined or fleet_snapshot.of_node_cluster is defined) and
     (node_cluster | default(kube_nat_cluster) | default(calico_nat_cluster) | default(kube_nat_services) is defined
      or query('ansible.builtin.varnames', '^kube_nat_services__.') | length > 0) }}
# The modules save their results and errors for the report, below Ansible's temporary directory.
nodenet_results_dir: nodenet-results
nodenet_results_only: true
