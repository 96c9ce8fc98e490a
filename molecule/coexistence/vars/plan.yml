---
nodenet_hosts: node-3
nodenet_cluster_file: ["{{ scenario_directory }}/files/cluster.yml", "{{ scenario_directory }}/files/node-3.yml"]
