---
- name: Write the first batch
  ansible.builtin.include_tasks: batch.yml
  when: node_review_ended.batch.is_first | default(false)
  tags: [always]

# With run_once, Ansible skips the task once, and not for each host.
- name: Write another canary if this one has shown nothing
  ansible.builtin.include_tasks: next_canary.yml
  when: fleet_batch.needs_canary | default(false)
  run_once: "{{ not fleet_batch.needs_canary | default(false) }}"  # noqa: run-once[task]
  tags: [always]
