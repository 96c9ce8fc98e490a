---
# Reads the cluster's objects once for all nodes, and saves them as a snapshot on the controller. In a play with
# fleet_dest, it first removes the report of the last run there. fleet_audit and fleet_readiness select the report.
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../roles/node/tasks/check_ansible.yml

- name: Read the cluster
  nodenet_read_cluster:
  vars:
    nodenet_task_options:
      allow_empty: nodenet_allow_empty
      max_service_loss_percent: nodenet_max_service_loss_percent
      service_cidrs: nodenet_service_cidrs
      node_networks: nodenet_node_networks
      overlaps: nodenet_overlaps
  run_once: true
  register: fleet_snapshot

# With run_once, this sets the variable of all nodes.
- name: Use the snapshot as the input of all nodes
  ansible.builtin.set_fact:
    node_cluster: "{{ fleet_snapshot.path }}"
  run_once: true
  when: fleet_snapshot.path is defined
