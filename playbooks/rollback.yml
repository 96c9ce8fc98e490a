---
# Undoes one run of apply.yml, confirmed or not. All nodes that it has changed return at once to their old
# rules, with the endpoints of that time. All other nodes stay as they are. If the run is already rolled back, nothing
# changes. Ends with a table that has the run and its time for each node.
#
#   ansible-playbook -i inventory.yml metal.nodenet.rollback
#
# Variables: nodenet_hosts and nodenet_dir as in plan.yml; node_state_dir of the nodes; and
#
#   nodenet_rollback_run  newest (default): the newest run on any of the nodes. All nodes must be reachable.
#                         The id of a run, as apply.yml and this playbook print it: that run.
#                         last_per_node: the last change of each node, even if these are different runs
- name: Roll back
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
    - vars/window.yml
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: ../roles/node/tasks/check_ansible.yml

    - name: Start the run
      nodenet_start:
        rolls_back: true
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
        run: "{{ nodenet_rollback_run | default('newest') }}"
        dir: "{{ fleet_dir }}"
        status_variable: fleet_status
      run_once: true
      register: fleet_selection

    - name: Roll back
      metal.nodenet.commit_guard:
        state: rolled_back
        run_id: "{{ fleet_selection.choices[inventory_hostname].run_id or omit }}"
        undo_confirmed: true
        state_dir: "{{ fleet_state_dir }}"
      register: fleet_rollback
      when: fleet_selection.choices[inventory_hostname].undo

    - name: Record the outcome
      nodenet_rolled_back:
        choice: "{{ fleet_selection.choices[inventory_hostname] }}"
        rollback: "{{ fleet_rollback }}"
