---
# Changes the rules of one node under a guard: starts the rollback timer, writes the rules, runs the probes over a new
# connection, and confirms the change. Check mode writes nothing, so it needs no guard and no probes.
- name: Start the rollback timer, and write the rules
  nodenet_write:
    window: "{{ fleet_window }}"
    cluster: "{{ fleet_snapshot.path | default('') }}"
    run_id: "{{ fleet_run_id }}"
  register: fleet_written

- name: Set route_localnet if the new rules need it
  ansible.builtin.import_role:
    name: metal.nodenet.node
    tasks_from: route_localnet
    rolespec_validate: false
    public: false
  ignore_unreachable: true
  when: fleet_prepares

- name: Run the probes
  nodenet_probe:
    probe: "{{ nodenet_probe }}"
    kind: "{{ fleet_probe.kind }}"
  delegate_to: "{{ 'localhost' if nodenet_probe.from | default('node') == 'controller' else inventory_hostname }}"
  become: "{{ fleet_probe.kind == 'command' and nodenet_probe.from | default('node') == 'node' }}"
  loop: "{{ [] if ansible_check_mode else fleet_decision.probes }}"
  loop_control:
    loop_var: fleet_probe
    label: "{{ nodenet_probe.name }}"
    break_when: fleet_probed is failed
  vars:
    nodenet_probe: "{{ nodenet_probes[fleet_probe.position] }}"
  register: fleet_probed

- name: Run the probe tasks of the user
  ansible.builtin.include_tasks: probe_tasks.yml
  when:
    - nodenet_probe_tasks | default('') | length > 0
    - not ansible_check_mode

- name: Confirm the change and stop the rollback timer
  metal.nodenet.commit_guard:
    state: confirmed
    run_id: "{{ fleet_run_id }}"
    state_dir: "{{ fleet_state_dir }}"
  register: fleet_confirmation
  when:
    - fleet_commit_confirm
    - not ansible_check_mode
