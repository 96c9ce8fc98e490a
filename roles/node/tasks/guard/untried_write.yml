---
# Changes the rules of a batch of apply without node_probe_expectations.
- name: Write and probe
  ansible.builtin.import_tasks: ../guard/write.yml

- name: Confirm the change and stop the rollback timer
  metal.nodenet._change_step:
    step: confirm
  tags: [always]
