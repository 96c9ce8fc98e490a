---
# Lists what changes for each service and node when kube-proxy switches from iptables or IPVS mode to nftables mode, and
# what to do before. Fails if a node is not ready. Changes no rules, but stores the cluster file in the nodes' cache.
# On the controller it writes the JUnit file nftables_readiness.xml.
#
#   ansible-playbook -i inventory.yml metal.nodenet.nftables_readiness
#
# Variables: nodenet_hosts, nodenet_dir, those of plan.yml that name the source of the cluster, node_name and
# node_state_dir. With nodenet_access: pod, as in verify.yml, the nodes are read through pods and store nothing.
- name: Compare both modes on all nodes
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: nftables_readiness
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    fleet_source: "{{ query('nodenet_variable', 'fleet_source')[0] }}"
    fleet_dest: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
    fleet_pod_access: true
  tasks:
    - name: Read the cluster
      ansible.builtin.import_tasks: tasks/read_cluster.yml

    - name: Compare both modes
      metal.nodenet.nftables_readiness:
        cluster: "{{ node_cluster }}"
      vars:
        nodenet_task_options:
          cluster: node_cluster
          node_name: node_name
          state_dir: node_state_dir

    - name: Report
      ansible.builtin.import_tasks: tasks/report.yml

    - name: Fail if a node is not ready
      ansible.builtin.fail:
        msg: >-
          Not ready: {{ fleet_report.differing_hosts | metal.nodenet.compact_hosts or 'no node' }}. Could not be
          checked: {{ fleet_report.failed_hosts | metal.nodenet.compact_hosts or 'no node' }}
      run_once: true
      when: fleet_report.differing_hosts | length + fleet_report.failed_hosts | length > 0
