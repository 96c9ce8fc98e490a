---
# Runs the role metal.nodenet.node on the nodes, and stops unless it can read them all. See docs/runbook.md.
#
#   ansible-playbook -i inventory.yml metal.nodenet.apply -e nodenet_plan=.nodenet/plan.json
#
# Variables: those of plan.yml, and
#
#   the table in docs/variable-index.md
- name: Apply
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: apply
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml

    - name: Check the variables
      nodenet_start:
      run_once: true

    - name: Apply the desired state
      ansible.builtin.import_role:
        name: metal.nodenet.node
        rolespec_validate: false
        public: false
      vars:
        fleet_request: {is_whole_change: true, command: apply}
