---
# The role's way into the tasks of this directory. That of apply is playbooks/tasks/apply_node.yml.
# Each task has the tag always, so that no tags can select a write without its confirmation.
- name: Write under a guard
  # Whatever the play says, a failure must lead to the rollback.
  ignore_errors: false
  ignore_unreachable: false
  any_errors_fatal: false
  vars:
    fleet_state_dir: "{{ node_state_dir }}"
    fleet_run_id: "{{ fleet_decision.run_id | default('none') }}"
    fleet_is_armed: "{{ fleet_written.armed | default('') == fleet_run_id }}"
    fleet_is_confirmed: "{{ fleet_confirmation.guard.run_id | default('') == fleet_run_id }}"
  block:
    - name: Install packages, load the kernel module and set sysctls
      ansible.builtin.import_tasks: ../prerequisites.yml
      when: node_rules_follow | default(false)

    - name: Try the expected connections before the write
      metal.nodenet.change_step:
        step: begin_write
      vars: &applying
        fleet_applying: true
      register: fleet_decision
      tags: [always]

    - name: Change the rules
      ansible.builtin.include_tasks: change_node{{ fleet_decision.variant | default('') }}.yml
      vars: *applying
      tags: [always]
  rescue:
    - name: Roll back
      ansible.builtin.import_tasks: roll_back.yml
      vars: *applying

    - name: Record the outcome
      metal.nodenet.change_step:
        step: note_failure
        arguments:
          failure: "{{ fleet_failure }}"
          rollback: "{{ fleet_rollback }}"
          is_armed: "{{ fleet_is_armed }}"
          is_confirmed: "{{ fleet_is_confirmed }}"
      tags: [always]

- name: Report the batch, and stop if a node failed
  metal.nodenet.change_step:
    step: end_batch
  run_once: true  # noqa: run-once[task]
  tags: [always]
