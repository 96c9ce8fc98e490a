---
# For the role node and apply.yml, which have run main.yml before they wrote the rules.
- name: Set route_localnet if the new rules need it
  metal.nodenet._prepare_node:
    stage: after_rules
  vars:
    nodenet_role_options: true
  tags: [nodenet, prerequisites]
