---
# Changes the rules of one node under a guard: starts the rollback timer, writes the rules, runs the probes over a new
# connection, and confirms the change.
- name: Write the rules, and run the probes
  ansible.builtin.import_tasks: write_and_probe.yml

- name: Confirm the change
  ansible.builtin.import_tasks: confirm.yml
