---
- name: Try the broken connections again
  metal.nodenet._change_step:
    step: try
    arguments: {phase: again}
  # The outcome says that the effect of the rollback is unknown.
  failed_when: false

- name: Let the other senders try again
  ansible.builtin.import_tasks: try_others.yml
