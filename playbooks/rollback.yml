---
# Undoes one guarded run of a role or of apply.yml, confirmed or not.
# See docs/runbook.md#roll-back-or-remove.
#
#   ansible-playbook -i inventory.yml metal.nodenet.rollback
#
# Variables: nodenet_hosts and nodenet_dir as in plan.yml; node_state_dir, node_takeover and
# node_probe_expectations of the nodes; and
#
#   the table in docs/variable-index.md
- name: Roll back
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: rollback
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    fleet_dir: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
    fleet_state_dir: "{{ node_state_dir | default('/var/lib/nodenet') }}"
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: ../roles/node/tasks/check_ansible.yml

    - name: Enter the command in the log
      ansible.builtin.import_tasks: ../roles/node/tasks/enter_command.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml
      vars:
        # A rollback is urgent, and uses no option of a module.
        fleet_only_variables: [node_state_dir]

    - name: Start the run
      nodenet_start:
      run_once: true

    - name: Read the runs of the node
      metal.nodenet.commit_guard:
        state: gathered
      vars:
        nodenet_task_options:
          state_dir: node_state_dir
      register: fleet_status

    - name: Select the run
      nodenet_select_run:
        run: "{{ query('nodenet_variable', 'nodenet_rollback_run')[0] }}"
        dir: "{{ fleet_dir }}"
        status_variable: fleet_status
      run_once: true
      register: fleet_selection

    - name: Roll back
      metal.nodenet.commit_guard:
        state: rolled_back
        run_id: "{{ fleet_selection.choices[inventory_hostname].run_id or omit }}"
        undo_confirmed: true
        takeover: "{{ node_takeover | default(false, true) }}"
        state_dir: "{{ fleet_state_dir }}"
      register: fleet_rollback
      when: fleet_selection.choices[inventory_hostname].undo

    - name: Record the outcome
      nodenet_rolled_back:
        choice: "{{ fleet_selection.choices[inventory_hostname] }}"
        rollback: "{{ fleet_rollback }}"

    - name: Look at what the rollback has done
      when: fleet_selection.undoes | default(false) and not ansible_check_mode
      block:
        - name: Try the expected connections
          nodenet_rolled_back:
            tries: node

        - name: Name those that fail
          nodenet_rolled_back:
            tries: controller
          run_once: true
