---
# The files that apply shares name their directory. For a bare name, Ansible would prefer one in the working directory.
- name: Start the rollback timer, and write the rules
  metal.nodenet._change_step:
    step: write
    arguments:
      cluster: "{{ fleet_snapshot.path | default('') }}"
  register: fleet_written
  tags: [always]

# With run_once, Ansible skips a task once, and not for each host.
- name: Run the probes
  ansible.builtin.include_tasks: "../guard/{{ 'probe_tasks' if fleet_decision.probe_tasks else 'probes' }}.yml"
  when: fleet_decision.probes is truthy or fleet_decision.probe_tasks is truthy
  run_once: "{{ not fleet_batch.has_probes | default(true) }}"  # noqa: run-once[task]
  tags: [always]
