---
- name: Write a canary, and then the other node
  hosts: nodes
  become: true
  vars:
    node_cluster: "{{ shared_directory }}/files/cluster.yml"
    # The file of the inventory would replace node_cluster.
    nodenet_cluster_file: null
    node_expect: [{from: pods, to: default/web, frontend: cluster_ip}]
    node_probe_expectations: true
  roles: [metal.nodenet.node]

- name: Check the reported status
  hosts: nodes
  tasks:
    - name: Check the reported status
      ansible.builtin.include_tasks: ../shared/tasks/check_changed.yml
      vars:
        reported_changed: "{{ roles_changed }}"
