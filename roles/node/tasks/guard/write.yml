---
# Changes the rules of a batch under a guard, for the role and for apply. With node_probe_expectations, each node has
# already tried its own connections once.
- name: Choose the hosts that also try the nodes of this batch
  metal.nodenet.change_step:
    step: choose_senders
  register: fleet_senders
  run_once: true  # noqa: run-once[task]
  # The next step of each node fails instead.
  ignore_errors: true
  tags: [always]

- name: Let the other senders try before the write
  ansible.builtin.import_tasks: try_others.yml
  vars:
    fleet_phase: before

- name: Start the rollback timer, and write the rules
  metal.nodenet.change_step:
    step: write
    arguments:
      cluster: "{{ fleet_snapshot.path | default('') }}"
  register: fleet_written
  tags: [always]

# With run_once, Ansible skips a task once, and not for each host.
- name: Run the probes
  ansible.builtin.include_tasks: probes.yml
  when: fleet_decision.has_probes
  run_once: "{{ not fleet_senders.has_probes | default(true) }}"  # noqa: run-once[task]
  tags: [always]

# This is the last check of a node. The batch is confirmed only if each node has got this far.
- name: Try the expected connections after the write
  metal.nodenet.change_step:
    step: try
    arguments: {phase: after}
  when: fleet_decision.has_trials
  run_once: "{{ not fleet_senders.has_trials | default(true) }}"  # noqa: run-once[task]
  tags: [always]

- name: Let the other senders try after the write
  ansible.builtin.import_tasks: try_others.yml
  vars:
    fleet_phase: after

- name: Confirm the change and stop the rollback timer
  metal.nodenet.change_step:
    step: confirm
  tags: [always]
