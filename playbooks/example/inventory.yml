---
# An inventory with a list of nodes, if you do not want to use all nodes of the cluster as cluster.nodenet.yml does.
# Replace the two example nodes by yours, and show what would change on them:
#
#   ansible-playbook -i inventory.yml metal.nodenet.plan
nodes:
  vars:
    # The role node and all playbooks read this file. To write it:
    #   ansible-playbook -i localhost, metal.nodenet.export
    node_cluster: cluster.json
    # Refuse an export that has no Services.
    nodenet_allow_empty: false
    # To read the cluster from its API instead, replace node_cluster by:
    # nodenet_cluster_api:
    #   kubeconfig: ~/.kube/config
  hosts:
    node1:
      ansible_host: 192.0.2.11
    node2:
      ansible_host: 192.0.2.12
