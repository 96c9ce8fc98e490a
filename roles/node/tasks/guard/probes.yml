---
# nodenet_probe is the entry of nodenet_probes that is running.
- name: Run the probes
  metal.nodenet._change_step:
    step: probe
    arguments:
      probe: "{{ nodenet_probe }}"
      kind: "{{ fleet_item.kind }}"
  delegate_to: "{{ 'localhost' if nodenet_probe.from | default('node') == 'controller' else omit }}"
  become: "{{ fleet_item.kind == 'command' and nodenet_probe.from | default('node') == 'node' }}"
  loop: "{{ fleet_decision.probes }}"
  loop_control:
    loop_var: fleet_item
    label: "{{ nodenet_probe.name }}"
    break_when: fleet_probed is failed
  vars:
    nodenet_probe: "{{ nodenet_probes[fleet_item.position] }}"
  register: fleet_probed
  tags: [always]
