---
# Each node has already tried its own connections once.
- name: Choose the hosts that also try the nodes of this batch
  metal.nodenet._change_step:
    step: choose_senders
  register: fleet_batch
  run_once: true  # noqa: run-once[task]
  # The next step of each node fails instead.
  ignore_errors: true

- name: Let the other senders try before the write
  ansible.builtin.import_tasks: try_others.yml

- name: Start the rollback timer, and write the rules
  metal.nodenet._change_step:
    step: write

- name: Run the probes
  ansible.builtin.include_tasks: "{{ 'probe_tasks' if fleet_turn.probe_tasks | default(true) else 'probes' }}.yml"
  when: fleet_turn.probes is truthy or fleet_turn.probe_tasks is truthy
  run_once: "{{ not fleet_batch.has_probes | default(true) }}"  # noqa: run-once[task]

- name: Try the expected connections after the write
  metal.nodenet._change_step:
    step: try
    arguments: {phase: after}
  when: fleet_turn.has_trials
  run_once: "{{ not fleet_batch.has_trials | default(true) }}"  # noqa: run-once[task]

- name: Let the other senders try after the write
  ansible.builtin.import_tasks: try_others.yml

- name: Confirm the change and stop the rollback timer
  metal.nodenet._change_step:
    step: confirm
  when: fleet_turn.confirmation == 0

# The loop of each host begins with the first round, so Ansible runs the includes in the order of the rounds.
- name: Confirm the old nodes of floating IPs after the new ones
  ansible.builtin.include_tasks: confirm_later.yml
  loop: "{{ range(1, fleet_turn.confirmation + 1) | list }}"
  loop_control:
    loop_var: fleet_round
  run_once: "{{ not fleet_verdict.has_moves }}"  # noqa: run-once[task]
