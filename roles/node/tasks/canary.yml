---
- name: Write the first batch
  ansible.builtin.include_tasks: >-
    {{ 'batch' if inventory_hostname | default('') in fleet_verdict.canary | default([]) else 'no_tasks' }}.yml

- name: Write another canary if this one has shown nothing
  ansible.builtin.include_tasks: next_canary.yml
  when: fleet_batch.needs_canary | default(false)
  run_once: "{{ not fleet_batch.needs_canary | default(false) }}"  # noqa: run-once[task]
