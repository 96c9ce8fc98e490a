---
- name: Run the probes
  metal.nodenet._change_step:
    step: probe
    arguments:
      probe: "{{ fleet_probe }}"
      kind: "{{ fleet_item.kind }}"
  delegate_to: "{{ 'localhost' if fleet_probe.from | default('node') == 'controller' else omit }}"
  become: "{{ fleet_item.kind == 'command' and fleet_probe.from | default('node') == 'node' }}"
  loop: "{{ fleet_turn.probes | default([]) }}"
  loop_control:
    loop_var: fleet_item
    label: "{{ fleet_probe.name }}"
    break_when: fleet_probed is failed
  vars:
    fleet_probe: "{{ nodenet_probes[fleet_item.position] }}"
  register: fleet_probed

- name: Use the newer Python that the modules have needed
  ansible.builtin.set_fact:
    ansible_python_interpreter: "{{ fleet_turn.python }}"
  when: fleet_turn.probe_tasks is truthy and fleet_turn.python is truthy

# If a task cannot reach the node, Ansible removes the node from the run, so that it is not confirmed.
- name: Run the probe tasks of the user
  ansible.builtin.include_tasks: "{{ fleet_turn.probe_tasks | default('') }}"
  when: fleet_turn.probe_tasks is truthy

- name: Note that the probes have passed
  metal.nodenet._change_step:
    step: pass_probes
