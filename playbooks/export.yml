---
# Writes the cluster's objects to cluster.json in the current directory, with only the fields that the collection reads.
# It reads the API server of your kubeconfig, and connects to no node. See docs/input.md#export-the-cluster.
#
#   ansible-playbook -i localhost, metal.nodenet.export
#   ansible-playbook -i localhost, metal.nodenet.export -e nodenet_cluster_file=raw.json
#
# Variables:
#
#   the table in docs/variable-index.md
- name: Export the cluster
  hosts: "{{ groups | metal.nodenet.node_hosts('localhost') }}"
  strategy: linear
  gather_facts: false
  vars:
    fleet_playbook: export
    ansible_connection: local
    ansible_become: false
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Write the export
      nodenet_export:
