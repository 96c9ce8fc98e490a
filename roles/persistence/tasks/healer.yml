---
- name: Stop or start healing
  metal.nodenet._persist_rules:
    state: "{{ persistence_healer }}"
    units: "{{ persistence_units }}"
    unit_dir: "{{ persistence_unit_dir }}"
  tags: [nodenet, persistence]
