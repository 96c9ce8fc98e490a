---
# Removes what the collection created on the nodes: rules, sets, systemd units, the node agent and its saved data.
# It removes each module that a node has stored, also without its variables. Packages, the current values of the
# sysctls of the role prerequisites, and rules of other programs do not change. Without kube-proxy, Services stop
# working on the nodes. rollback.yml cannot undo a removal. Changes no node if it cannot read one, stops at the first
# failure, and ends with a table of what happened on each node.
#
#   ansible-playbook -i inventory.yml metal.nodenet.remove
#
# Variables: nodenet_hosts; nodenet_serial, see apply.yml; those of the role metal.nodenet.node, with the same values as
# for apply.yml.
- name: Remove
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: remove
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml

    - name: Check the variables
      nodenet_start:
      run_once: true

    - name: Remove everything
      ansible.builtin.import_role:
        name: metal.nodenet.node
        rolespec_validate: false
        public: false
      vars:
        fleet_request: {is_whole_change: true, removes: true}
