---
- name: Converge
  hosts: nodes
  vars_files: [vars/cluster.yml]
  tasks:
    - name: Apply the rules and sets of the cluster
      ansible.builtin.include_role:
        name: metal.nodenet.node
      vars:
        nodenet_cluster_file: "{{ cluster_files }}"
        # The program also restores flushed rules.
        persistence_heal: false

    - name: Follow the cluster
      ansible.builtin.include_role:
        name: metal.nodenet.follow
      vars:
        follow_kubeconfig: "{{ api_directory }}/kubeconfig"
        follow_token: "{{ lookup('ansible.builtin.file', api_directory ~ '/token') }}"
        # Only the nodes reach the API server.
        follow_check_credentials: false
        # Much shorter than the removal of all rules, so that it fails if the program still runs.
        follow_sync_period: 1

    - name: Check the reported status
      ansible.builtin.include_tasks: ../shared/tasks/check_changed.yml
      vars:
        reported_changed: "{{ roles_changed }}"
