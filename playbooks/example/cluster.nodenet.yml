---
# The nodes of your cluster as an inventory. Compare them with the cluster:
#
#   ansible-playbook -i cluster.nodenet.yml metal.nodenet.verify
plugin: metal.nodenet.cluster
kubeconfig: ~/.kube/config
# context: production

# To read the cluster from a file instead, replace the lines above by this one, and save its objects:
#   ansible-playbook -i localhost, metal.nodenet.export
# cluster: cluster.json
