---
- name: Install or remove the node agent and its systemd units
  metal.nodenet._persist_rules:
    state: "{{ persistence_state }}"
    state_dir: "{{ persistence_state_dir }}"
    units: "{{ persistence_units }}"
    unit_dir: "{{ persistence_unit_dir }}"
    heal: "{{ persistence_heal }}"
    heal_interval: "{{ persistence_heal_interval }}"
    timeout: "{{ persistence_timeout }}"
    python: "{{ persistence_python }}"
  tags: [nodenet, persistence]
