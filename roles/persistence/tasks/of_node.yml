---
# For the role node.
- name: Enable or stop restoring after reboots and flushes
  metal.nodenet.persist_rules:
    state: "{{ persistence_state if node_persistence | bool else 'forgotten' }}"
    state_dir: "{{ node_state_dir }}"
    units: "{{ persistence_units }}"
    unit_dir: "{{ persistence_unit_dir }}"
    heal: "{{ persistence_heal }}"
    heal_interval: "{{ persistence_heal_interval }}"
    timeout: "{{ persistence_timeout }}"
    python: "{{ persistence_python }}"
  vars:
    # The action plugin then takes the option modules from the variables of the role node.
    nodenet_node_options: true
  when: node_state == 'present' or not node_persistence | bool
  tags: [nodenet, persistence]
