---
# As change_node.yml, with nodenet_probe_tasks. It is a file of its own, so that other runs have no skipped tasks.
- name: Write the rules, and run the probes
  ansible.builtin.import_tasks: write_and_probe.yml

- name: Run the probe tasks
  ansible.builtin.import_tasks: probe_tasks.yml

- name: Confirm the change
  ansible.builtin.import_tasks: confirm.yml
