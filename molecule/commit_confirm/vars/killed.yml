---
nodenet_cluster_file: "{{ shared_directory }}/files/cluster-changed.yml"
nodenet_serial: 100%
nodenet_probe_tasks: "{{ shared_directory }}/../commit_confirm/tasks/kill_playbook.yml"
# The guard of node-1 must expire during the scenario. That of node-2 must still be armed when the node restarts.
nodenet_commit_confirm_timeout: "{{ 75 if inventory_hostname == 'node-1' else 900 }}"
