---
# Changes the rules of one node under a guard: starts the rollback timer, writes the rules, runs the probes over a new
# connection, and confirms the change. Check mode writes nothing, so it needs no guard and no probes.
- name: Start the rollback timer
  metal.nodenet.commit_guard:
    state: armed
    run_id: "{{ fleet_run_id }}"
    timeout: "{{ fleet_guard_timeout }}"
  vars:
    nodenet_task_options:
      timeout: nodenet_commit_confirm_timeout
      state_dir: node_state_dir
  register: fleet_guard
  when: fleet_commit_confirm

- name: Write the rules
  ansible.builtin.import_role:
    name: metal.nodenet.node
    tasks_from: modules
    rolespec_validate: false
    public: false
  vars:
    fleet_options:
      guard: "{{ fleet_run_id if fleet_commit_confirm else '' }}"
      refuse: "{{ fleet_check_options.refuse }}"

- name: Close the connection, so that the next task proves that new connections work
  ansible.builtin.meta: reset_connection

- name: Set route_localnet if the new rules need it
  ansible.builtin.include_role:
    name: metal.nodenet.node
    tasks_from: route_localnet
    apply:
      ignore_unreachable: true
  when:
    - node_prerequisites | default(true) | bool
    - node_state | default('present') == 'present'

- name: Run the probes
  ansible.builtin.include_tasks:
    file: probe_{{ fleet_probe.kind }}.yml
    apply:
      ignore_unreachable: true
  loop: "{{ fleet_decision.probes }}"
  loop_control:
    loop_var: fleet_probe
    label: "{{ nodenet_probe.name }}"
  when: not ansible_check_mode
  vars:
    nodenet_probe: "{{ nodenet_probes[fleet_probe.position] }}"
    fleet_probe_host: "{{ fleet_probe_hosts[nodenet_probe.from | default('node')] }}"
    fleet_probe_hosts:
      node: "{{ inventory_hostname }}"
      controller: localhost

# If a task cannot reach the node, Ansible removes the node from the run, so that it is not confirmed.
- name: Run the probe tasks of the user
  ansible.builtin.include_tasks:
    file: "{{ nodenet_probe_tasks | expanduser | realpath }}"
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
