---
# Paths start at the directory in which you run Molecule. docs/molecule.md of metal.nodenet describes all settings.
inventory: inventory.yml
cluster: cluster.json

# The hosts that get a container. By default, each set of variables gets one, with at least 2 and at most 6 in all.
# hosts: [node-1, node-2]
# max_hosts: 10
# max_services: 100

# Services and checks that are not meant to work.
# skip: ["test/*"]

# Variables that only look like those of metal.nodenet.
# own_variables: [node_names]
