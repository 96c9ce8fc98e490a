---
# Removes the report of the last run in fleet_dest, reads the cluster's objects once for all nodes, and saves them as a
# snapshot on the controller. fleet_audit and fleet_readiness select the report.
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../roles/node/tasks/check_ansible.yml

- name: Gather facts if a variable uses them
  ansible.builtin.import_tasks: gather_facts.yml

- name: Read the cluster
  nodenet_read_cluster:
    report:
      hosts: "{{ ansible_play_hosts_all }}"
      dest: "{{ fleet_dest }}"
      audit: "{{ fleet_audit | default(false) }}"
      readiness: "{{ fleet_readiness | default(false) }}"
      keep: "{{ [fleet_input_plan] | select | list }}"
    source_variable: fleet_source
    snapshot:
      dest: "{{ fleet_dir }}/snapshots"
      audit: "{{ fleet_reads_only | default(false) }}"
      record_changes: "{{ fleet_record_changes | default(false) }}"
      workloads: "{{ fleet_audit | default(false) }}"
    of_saves: "{{ fleet_of_saves | default(false) }}"
    can_connect: "{{ fleet_publishes | default(false) }}"
    is_plan: "{{ fleet_previews | default(false) }}"
  run_once: true
  register: fleet_snapshot

# With run_once, this sets the variable of all nodes.
- name: Use the snapshot as the input of all nodes
  ansible.builtin.set_fact:
    node_cluster: "{{ fleet_snapshot.path }}"
  run_once: true
  when: fleet_snapshot.path is defined and fleet_snapshot.of_node_cluster is not defined
