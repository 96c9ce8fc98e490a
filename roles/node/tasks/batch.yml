---
# Each task is one round of plugin_utils/change/conductor/transaction.py, and does nothing unless that round is due.
# Besides the hosts of the batch, a few helpers run these tasks. They only open connections.
- name: Write a batch
  # Whatever the play says, a failure must lead to the rollback.
  ignore_errors: false
  ignore_unreachable: false
  any_errors_fatal: false
  # This replaces the value of judge.yml.
  throttle: "{{ fleet_batch.forks }}"
  vars:
    fleet_no_tasks: ../../../playbooks/tasks/no_tasks.yml
  block:
    - name: Take the steps of a write
      block:
        - name: Begin {{ fleet_batch['title'] }}
          metal.nodenet._change_step:
            step: begin
            arguments: {title: "{{ fleet_batch['title'] }}"}
          register: fleet_turn

        - name: Try the expected connections before the write  # noqa: ignore-errors key-order[task]
          vars:
            fleet_step: try_before
          <<: &trials
            metal.nodenet._change_step:
              step: try
              arguments: {step: "{{ fleet_step }}", sender: "{{ fleet_item }}"}
            # An empty name stands for the controller.
            loop: "{{ lookup('metal.nodenet._conductor', 'senders', fleet_step).get(inventory_hostname, []) }}"
            loop_control:
              loop_var: fleet_item
              label: "{{ fleet_item or 'the controller' }}"
            delegate_to: "{{ omit if fleet_item in ['', inventory_hostname] else fleet_item }}"
            run_once: "{{ not lookup('metal.nodenet._conductor', 'senders', fleet_step) }}"
            # The conductor decides what a sender without a result means.
            ignore_errors: true
            ignore_unreachable: true

        - name: Start the rollback timer, and write the rules
          metal.nodenet._change_step:
            step: write
          when: fleet_turn.is_helper is undefined

        - name: Run the probes
          ansible.builtin.import_tasks: "{{ 'probes.yml' if fleet_batch.has_probes else fleet_no_tasks }}"
          when: inventory_hostname in lookup('metal.nodenet._conductor', 'probing')

        - name: Try the expected connections after the write  # noqa: ignore-errors key-order[task]
          vars:
            fleet_step: try_after
          <<: *trials

        - name: Confirm the change and stop the rollback timer
          metal.nodenet._change_step:
            step: confirm
          when: fleet_turn.is_helper is undefined
      rescue:
        - name: Note the failure
          metal.nodenet._change_step:
            step: note_failure
            arguments:
              title: "{{ fleet_batch['title'] }}"
              failure:
                name: "{{ ansible_failed_task.name }}"
                action: "{{ ansible_failed_task.action }}"
                result: "{{ ansible_failed_result }}"

        - name: Take the way back
          ansible.builtin.include_tasks: finish.yml
          when: not fleet_batch.has_moves

    # The old node of a floating IP is confirmed later, and a node that is confirmed may have to go back, too.
    - name: Finish a batch in which floating IPs move
      ansible.builtin.import_tasks: "{{ 'finish.yml' if fleet_batch.has_moves else fleet_no_tasks }}"
