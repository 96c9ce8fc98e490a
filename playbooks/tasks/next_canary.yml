---
# Writes a part of a batch of apply before the rest.
- name: Apply to the canary
  ansible.builtin.include_tasks: apply_node.yml
  when: inventory_hostname in fleet_snapshot.canary

- name: Go on with the batch
  nodenet_start:
    run: "{{ fleet_snapshot }}"
    continues_batch: true
  run_once: true
  any_errors_fatal: true
  register: fleet_snapshot

- name: Write another canary if this one has shown nothing
  ansible.builtin.include_tasks: next_canary.yml
  when: fleet_snapshot.canary | length > 0
