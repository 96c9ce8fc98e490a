---
# Check mode writes nothing, so it runs no probes.
- name: Start the rollback timer, and write the rules
  metal.nodenet.change_step:
    step: write
    arguments:
      cluster: "{{ fleet_snapshot.path | default('') }}"
      run_id: "{{ fleet_run_id }}"
      has_trials: "{{ fleet_decision.has_trials }}"
  register: fleet_written
  tags: [always]

- name: Set route_localnet if the new rules need it
  ansible.builtin.import_role:
    name: metal.nodenet.node
    tasks_from: route_localnet
    rolespec_validate: false
    public: false
  ignore_unreachable: true
  # The entry point modules of the role sets no sysctls.
  when: fleet_playbook is defined or node_rules_follow | default(false)

# nodenet_probe is the entry of nodenet_probes that is running.
- name: Run the probes
  metal.nodenet.change_step:
    step: probe
    arguments:
      probe: "{{ nodenet_probe }}"
      kind: "{{ fleet_probe.kind }}"
  delegate_to: "{{ 'localhost' if nodenet_probe.from | default('node') == 'controller' else omit }}"
  become: "{{ fleet_probe.kind == 'command' and nodenet_probe.from | default('node') == 'node' }}"
  loop: "{{ [] if ansible_check_mode else fleet_decision.probes }}"
  loop_control:
    loop_var: fleet_probe
    label: "{{ nodenet_probe.name }}"
    break_when: fleet_probed is failed
  vars:
    nodenet_probe: "{{ nodenet_probes[fleet_probe.position] }}"
  register: fleet_probed
  tags: [always]
