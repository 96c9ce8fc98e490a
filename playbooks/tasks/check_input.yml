---
# Reads the cluster. Fails if it is not as planned.
- name: Save a snapshot
  ansible.builtin.import_tasks: read_cluster.yml

- name: Check the input
  metal.nodenet.change_step:
    step: check_input
  run_once: true
