---
# For a rescue section. Saves the failed task in fleet_failure.
- name: Undo the write
  tags: [always]
  block:
    - name: Save the error
      ansible.builtin.set_fact:
        fleet_failure:
          name: "{{ ansible_failed_task.name }}"
          action: "{{ ansible_failed_task.action }}"
          result: "{{ ansible_failed_result }}"

    - name: Roll back
      metal.nodenet.commit_guard:
        state: rolled_back
        run_id: "{{ fleet_run_id }}"
        state_dir: "{{ fleet_state_dir }}"
      register: fleet_rollback
      # The last task of the batch reports the result. The run fails with the first error.
      ignore_errors: true
      when: fleet_is_armed and not fleet_is_confirmed

    - name: Find out whether the rollback has helped
      ansible.builtin.include_tasks: try_again.yml
      when: fleet_decision.has_trials | default(false) and fleet_is_armed and not fleet_is_confirmed
