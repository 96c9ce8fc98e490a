---
# For the role node.
- name: Enable or stop restoring after reboots and flushes
  metal.nodenet._persist_rules:
  vars:
    # The action plugin takes the options from the variables of this role and of the role node.
    nodenet_node_options: true
  tags: [nodenet, persistence]
