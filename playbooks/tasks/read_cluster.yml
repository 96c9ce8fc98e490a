---
# Reads the cluster's objects once for all nodes, and saves them as a snapshot on the controller.

# If Ansible cannot read the inventory, it continues without hosts, and the run would succeed. So this play runs on
# localhost then.
- name: Stop if the inventory is empty
  ansible.builtin.fail:
    msg: The inventory has no hosts. If Ansible could not read it, a warning above shows the reason
  run_once: true
  when: groups['all'] | length == 0

- name: Read the cluster's objects
  metal.nodenet.cluster_snapshot:
    file: "{{ fleet_planned_snapshot if fleet_planned_input else fleet_file }}"
    objects: "{{ omit if fleet_planned_input else nodenet_cluster_objects | default(omit) }}"
    api: "{{ omit if fleet_planned_input else fleet_api }}"
    select: "{{ omit if fleet_planned_input else nodenet_select | default(omit) }}"
    dest: "{{ fleet_dir }}/snapshots"
    allow_empty: "{{ nodenet_allow_empty | default(omit) }}"
    max_service_loss_percent: "{{ nodenet_max_service_loss_percent | default(omit) }}"
    service_cidrs: "{{ nodenet_service_cidrs | default(omit) }}"
    node_networks: "{{ nodenet_node_networks | default(omit) }}"
    overlaps: "{{ nodenet_overlaps | default(omit) }}"
  vars:
    fleet_api: "{{ nodenet_cluster_api | default(fleet_inventory_cluster.api) | default(omit) }}"
    fleet_file: >-
      {{ fleet_files | map('expanduser') | map('realpath') | list if nodenet_cluster_file is defined
         else fleet_inventory_cluster.file | default(omit) }}
    fleet_files: >-
      {{ nodenet_cluster_file if nodenet_cluster_file is not string
         else [nodenet_cluster_file] if nodenet_cluster_file | expanduser is exists
         else nodenet_cluster_file.split(',') }}
  run_once: true
  delegate_to: localhost
  become: false
  register: fleet_snapshot
  when: fleet_has_source

- name: Show the snapshot
  ansible.builtin.debug:
    msg: "{{ fleet_snapshot.services }} services, sha256 {{ fleet_snapshot.sha256 }}: {{ fleet_snapshot.path }}"
  run_once: true
  when: fleet_has_source

# With run_once, this sets the variable of all nodes.
- name: Use the snapshot as the input of all nodes
  ansible.builtin.set_fact:
    node_cluster: "{{ fleet_snapshot.path }}"
  run_once: true
  when: fleet_has_source
