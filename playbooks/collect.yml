---
# Audits all nodes as verify.yml does, and saves the cluster and the states of the nodes in one archive without secrets.
# verify.yml and explain.yml give the same results from it on any machine. Changes nothing on the nodes, and fails only
# if a node could not be read.
#
#   ansible-playbook -i cluster.nodenet.yml metal.nodenet.collect
#
# Variables: those of verify.yml that concern the audit of running nodes, such as nodenet_access, and
#
#   the table in docs/playbooks.md
- name: Audit all nodes
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
  vars:
    fleet_ignore_plan: true
    fleet_reads_only: true
    fleet_pod_access: true
    fleet_record_changes: "{{ query('nodenet_variable', 'nodenet_recheck_delay')[0] | int > 0 }}"
    fleet_audit: true
    fleet_dest: "{{ fleet_dir }}"
  tasks:
    - name: Read the cluster
      ansible.builtin.import_tasks: tasks/read_cluster.yml

    - name: Audit the node
      block:
        - name: Compare the node with the cluster
          metal.nodenet.node_audit:
            snapshot: "{{ fleet_snapshot }}"
            collect: true
            tolerance: "{{ nodenet_recheck_delay | default(omit) }}"
      rescue:
        - name: Save the error
          ansible.builtin.import_tasks: tasks/save_error.yml

    - name: Report
      ansible.builtin.import_tasks: tasks/report.yml

    - name: Write the archive
      metal.nodenet.collect_archive:
        snapshot: "{{ fleet_snapshot }}"
        cluster: "{{ fleet_source or {'file': fleet_snapshot.of_node_cluster | default([])} }}"
        hosts: "{{ ansible_play_hosts_all }}"
        dest: "{{ nodenet_archive | default(fleet_dir ~ '/collected.tar.gz') | expanduser | realpath }}"
      run_once: true
      register: fleet_archive
      changed_when: false

    - name: Fail if a node could not be read
      ansible.builtin.fail:
        msg: "{{ fleet_archive.path }} lacks {{ fleet_archive.missing_hosts | metal.nodenet.compact_hosts }}"
      run_once: true
      when: fleet_archive.missing_hosts | length > 0
