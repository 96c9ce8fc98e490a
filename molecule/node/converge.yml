---
- name: Write a canary, and then the other node
  hosts: nodes
  become: true
  vars:
    node_cluster: "{{ nodenet_cluster_file }}"
    node_expect: [{from: pods, to: default/web, frontend: cluster_ip}]
    node_probe_expectations: true
    # The healer runs every 2 seconds here, and each module waits for it. On a busy machine, that takes minutes.
    nodenet_commit_confirm_timeout: 900
  roles: [metal.nodenet.node]

- name: Check the reported status
  hosts: nodes
  tasks:
    - name: Check the reported status
      ansible.builtin.include_tasks: ../shared/tasks/check_changed.yml
      vars:
        reported_changed: "{{ roles_changed }}"
