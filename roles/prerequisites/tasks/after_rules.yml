---
# For the role node and apply.yml, which have run main.yml before they wrote the rules.
- name: Set route_localnet if the new rules need it
  metal.nodenet.prepare_node:
    stage: after_rules
    route_localnet: "{{ prerequisites_route_localnet }}"
    layout: "{{ prerequisites_layout }}"
    nodeport_addresses: "{{ prerequisites_nodeport_addresses }}"
    localhost_nodeports: "{{ prerequisites_localhost_nodeports }}"
    sysctl_file: "{{ prerequisites_sysctl_file }}"
  tags: [nodenet, prerequisites]
