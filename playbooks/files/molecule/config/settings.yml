---
# Paths start at the directory in which you run Molecule. docs/molecule.md of metal.nodenet describes all settings.
inventory: inventory.yml
cluster: cluster.json

# The playbook that you run on your nodes. Without one, the scenario runs metal.nodenet.apply.
# playbook: site.yml
# tags: [nodenet, firewall]

# The hosts that get a container. By default, the scenario chooses max_hosts of them.
# hosts: [node-1, node-2]
# max_hosts: 2
# max_services: 100

# Services and checks that are not meant to work.
# skip: ["test/*"]
