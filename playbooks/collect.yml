---
# Audits all nodes as verify.yml does, and saves the cluster and the states of the nodes in one archive without secrets.
# verify.yml and explain.yml give the same results from it on any machine. Changes nothing on the nodes, and fails only
# if a node could not be read.
#
#   ansible-playbook -i cluster.nodenet.yml metal.nodenet.collect
#
# Variables: those of verify.yml that concern the audit of running nodes, such as nodenet_access, and
#
#   the table in docs/variable-index.md
- name: Audit all nodes
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: collect
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    fleet_source: "{{ query('nodenet_variable', 'fleet_source')[0] }}"
    fleet_dest: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
    fleet_pod_access: true
  tasks:
    - name: Read the cluster
      ansible.builtin.import_tasks: tasks/read_cluster.yml

    - name: Audit the node
      block:
        - name: Compare the node with the cluster
          metal.nodenet.node_audit:
            snapshot: "{{ fleet_snapshot }}"
            collect: true
            tolerance: "{{ query('nodenet_variable', 'nodenet_recheck_delay')[0] }}"
      rescue:
        - name: Save the error
          ansible.builtin.import_tasks: tasks/save_error.yml

    - name: Report
      ansible.builtin.import_tasks: tasks/report.yml

    - name: Write the archive
      metal.nodenet._collect_archive:
        snapshot: "{{ fleet_snapshot }}"
        cluster: "{{ fleet_source or {'file': fleet_snapshot.of_node_cluster | default([])} }}"
        hosts: "{{ ansible_play_hosts_all }}"
        dest: "{{ query('nodenet_variable', 'nodenet_archive')[0] }}"
      run_once: true
      register: fleet_archive
      changed_when: false

    - name: Fail if a node could not be read
      ansible.builtin.fail:
        msg: "{{ fleet_archive.path }} lacks {{ fleet_archive.missing_hosts | metal.nodenet.compact_hosts }}"
      run_once: true
      when: fleet_archive.missing_hosts | length > 0
