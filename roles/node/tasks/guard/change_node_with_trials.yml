---
# As change_node.yml, with node_probe_expectations. Each node has already tried its own connections once.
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

- name: Write the rules, and run the probes
  ansible.builtin.import_tasks: write_and_probe.yml

- name: Run the probe tasks
  ansible.builtin.include_tasks: probe_tasks.yml
  when: fleet_decision.probe_tasks | length > 0
  tags: [always]

# This is the last check of a node. The batch is confirmed only if each node has got this far.
- name: Try the expected connections after the write
  metal.nodenet.change_step:
    step: try
    arguments: {phase: after}
  tags: [always]

- name: Let the other senders try after the write
  ansible.builtin.import_tasks: try_others.yml
  vars:
    fleet_phase: after

- name: Confirm the change
  ansible.builtin.import_tasks: confirm.yml
