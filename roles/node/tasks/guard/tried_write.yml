---
# Changes the rules of a batch under a guard, with node_probe_expectations, for the role and for apply. Each node has
# already tried its own connections once.
- name: Choose the hosts that also try the nodes of this batch
  metal.nodenet._change_step:
    step: choose_senders
  register: fleet_batch
  run_once: true  # noqa: run-once[task]
  # The next step of each node fails instead.
  ignore_errors: true
  tags: [always]

- name: Let the other senders try before the write
  ansible.builtin.import_tasks: ../guard/try_others.yml

- name: Write and probe
  ansible.builtin.import_tasks: ../guard/write.yml

- name: Try the expected connections after the write
  metal.nodenet._change_step:
    step: try
    arguments: {phase: after}
  when: fleet_decision.has_trials
  run_once: "{{ not fleet_batch.has_trials | default(true) }}"  # noqa: run-once[task]
  tags: [always]

- name: Let the other senders try after the write
  ansible.builtin.import_tasks: ../guard/try_others.yml

- name: Confirm the change and stop the rollback timer
  metal.nodenet._change_step:
    step: confirm
  tags: [always]
