---
- name: Read the cluster's objects
  metal.nodenet.cluster_snapshot:
    file: "{{ fleet_source.file | default(omit) }}"
    objects: "{{ fleet_source.objects | default(omit) }}"
    api: "{{ fleet_source.api | default(omit) }}"
    select: "{{ fleet_source.select | default(omit) }}"
    record_changes: "{{ fleet_record_changes | default(false) }}"
    audit: "{{ fleet_reads_only | default(false) }}"
    floating_ips: "{{ calico_nat_floating_ip_enabled | default(false, true) }}"
    # A support bundle may lack objects. It must not become the state that the next apply is compared with.
    dest: "{{ fleet_dir }}/snapshots{{ '-of-saves' if fleet_of_saves | default(false) else '' }}"
    allow_empty: "{{ nodenet_allow_empty | default(fleet_of_saves | default(omit, true)) }}"
    max_service_loss_percent: >-
      {{ nodenet_max_service_loss_percent | default(100 if fleet_of_saves | default(false) else omit) }}
    service_cidrs: "{{ nodenet_service_cidrs | default(omit) }}"
    node_networks: "{{ nodenet_node_networks | default(omit) }}"
    overlaps: "{{ nodenet_overlaps | default(omit) }}"
  run_once: true
  delegate_to: localhost
  become: false
  register: fleet_snapshot
  when: fleet_has_source

# With run_once, this sets the variable of all nodes.
- name: Use the snapshot as the input of all nodes
  ansible.builtin.set_fact:
    node_cluster: "{{ fleet_snapshot.path }}"
  run_once: true
  when: fleet_has_source
