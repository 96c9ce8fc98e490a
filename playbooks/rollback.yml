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
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Enter the command in the log
      ansible.builtin.import_tasks: tasks/enter_command.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml
      vars:
        # A rollback is urgent, and uses no option of a module.
        fleet_only_variables: [node_state_dir]

    - name: Start the run
      nodenet_start:
      run_once: true

    - name: Undo the run
      ansible.builtin.import_tasks: tasks/undo.yml
