---
# For the role node.
- name: Remove the node agent, its saved data and the units
  metal.nodenet._persist_rules:
    state: absent
    state_dir: "{{ node_state_dir }}"
    units: "{{ persistence_units }}"
    unit_dir: "{{ persistence_unit_dir }}"
  tags: [nodenet, persistence]
