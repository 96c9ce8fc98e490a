---
# Removes the report of the last run in fleet_dest, reads the cluster's objects once for all nodes, and saves them as a
# snapshot on the controller. fleet_playbook selects the report.
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: check_ansible.yml

- name: Gather facts if a variable uses them
  ansible.builtin.import_tasks: gather_facts.yml

- name: Read the cluster
  nodenet_read_cluster:
  run_once: true
  register: fleet_snapshot

# With run_once, this sets the variable of all nodes.
- name: Use the snapshot as the input of all nodes
  ansible.builtin.set_fact:
    node_cluster: "{{ fleet_snapshot.path }}"
  run_once: true
  when: fleet_snapshot.path is defined and fleet_snapshot.of_node_cluster is not defined
