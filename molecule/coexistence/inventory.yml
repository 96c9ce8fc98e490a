---
# One more node, whose firewalls have their default settings. Only defaults.yml writes its rules.
nodes:
  hosts:
    node-3:
      node_number: 3
      nodenet_cluster_file: ["{{ scenario_directory }}/files/cluster.yml", "{{ scenario_directory }}/files/node-3.yml"]
      node_prerequisites: false
      node_expect: [{from: pods, to: "192.0.2.100:8080"}]
