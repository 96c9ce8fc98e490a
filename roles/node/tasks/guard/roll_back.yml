---
# For a rescue section. The last task of the batch reports the error.
- name: Roll back
  metal.nodenet._change_step:
    step: undo
    arguments:
      failure:
        name: "{{ ansible_failed_task.name }}"
        action: "{{ ansible_failed_task.action }}"
        result: "{{ ansible_failed_result }}"
  register: fleet_written
  tags: [always]

- name: Find out whether the rollback has helped
  ansible.builtin.include_tasks: ../guard/try_again.yml
  when: fleet_written.tries_again
  tags: [always]
