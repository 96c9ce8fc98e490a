---
# See plugin_utils/change/role/source_moves.py.
- name: Ask the other nodes whether they let the new source addresses in
  metal.nodenet._change_step:
    step: move_sources
    arguments: {action: ask, host: "{{ fleet_item }}"}
  loop: >-
    {{ lookup('metal.nodenet._conductor', 'source_shares', fleet_look.review, 'ask').get(inventory_hostname, []) }}
  loop_control:
    loop_var: fleet_item
  delegate_to: "{{ omit if fleet_item | default(inventory_hostname) == inventory_hostname else fleet_item }}"
  any_errors_fatal: true

- name: Let the new source addresses of pods in
  metal.nodenet._change_step:
    step: move_sources
    arguments: {action: hold, host: "{{ fleet_item }}"}
  loop: >-
    {{ lookup('metal.nodenet._conductor', 'source_shares', fleet_look.review, 'hold').get(inventory_hostname, []) }}
  loop_control:
    loop_var: fleet_item
  delegate_to: "{{ omit if fleet_item | default(inventory_hostname) == inventory_hostname else fleet_item }}"
  any_errors_fatal: true
