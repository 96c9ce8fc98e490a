---
# Restores the state before the last confirmed apply on all nodes. If a guard is armed on a node, restores the state
# before the run that armed it. Ends with a table of what happened on each node.
#
#   ansible-playbook -i inventory.yml metal.nodenet.rollback
#
# Variables: nodenet_hosts; node_state_dir of the nodes.
- name: Roll back
  hosts: "{{ nodenet_hosts | default(groups | metal.nodenet.node_hosts) }}"
  gather_facts: false
  become: true
  vars_files:
    - vars/fleet.yml
  tasks:
    - name: Start the run
      metal.nodenet.change_step:
        step: start
      run_once: true

    - name: Roll back
      metal.nodenet.commit_guard:
        state: rolled_back
        state_dir: "{{ fleet_state_dir }}"
      register: fleet_rollback

    - name: Record the outcome
      metal.nodenet.change_step:
        step: rolled_back
