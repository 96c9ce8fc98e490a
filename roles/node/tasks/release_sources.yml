---
# See plugin_utils/change/role/source_moves.py.
- name: Keep the old source addresses of pods out
  metal.nodenet._change_step:
    step: move_sources
    arguments: {action: release, host: "{{ fleet_item }}"}
  loop: >-
    {{ lookup('metal.nodenet._conductor', 'source_shares', fleet_look.review, 'release').get(inventory_hostname, []) }}
  loop_control:
    loop_var: fleet_item
  delegate_to: "{{ omit if fleet_item | default(inventory_hostname) == inventory_hostname else fleet_item }}"
  # This replaces the value of judge.yml.
  throttle: "{{ ansible_forks }}"
