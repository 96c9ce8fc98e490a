---
- name: Run the probes
  metal.nodenet._change_step:
    step: probe
    arguments:
      probe: "{{ fleet_probe }}"
      kind: "{{ fleet_item.kind }}"
  delegate_to: "{{ 'localhost' if fleet_probe.from | default('node') == 'controller' else omit }}"
  become: "{{ fleet_item.kind == 'command' and fleet_probe.from | default('node') == 'node' }}"
  loop: "{{ fleet_turn.probes }}"
  loop_control:
    loop_var: fleet_item
    label: "{{ fleet_probe.name }}"
    break_when: fleet_probed is failed
  vars:
    fleet_probe: "{{ nodenet_probes[fleet_item.position] }}"
  register: fleet_probed
