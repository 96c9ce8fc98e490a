---
- name: Judge the changes
  ansible.builtin.import_tasks: judge.yml

# With node_probe_expectations, the later task of each step only returns its result.
- name: Refuse losses, or write under a guard
  ansible.builtin.include_tasks: >-
    {{ 'refuse.yml' if node_review_ended.refusal | default('') else 'guard/rollout.yml' }}
  when: node_review_ended.refusal | default('') is truthy or node_review_ended.has_batches | default(false)
  tags: [nodenet, always]
