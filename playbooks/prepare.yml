---
# Installs packages, loads the kernel module br_netfilter and sets sysctls on all nodes. Run it before a change window.
# Changes no rules. It has batches and a guard, but nothing undoes it on a confirmed node, so read
# roles/prerequisites/README.md first.
#
#   ansible-playbook -i inventory.yml metal.nodenet.prepare
#
# Variables: nodenet_hosts; nodenet_refuse, nodenet_accept, nodenet_serial, nodenet_commit_confirm and
# nodenet_commit_confirm_timeout, see apply.yml; those of the roles metal.nodenet.node and metal.nodenet.prerequisites.
- name: Prepare
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: prepare
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml

    - name: Check the variables
      metal.nodenet._change_step:
        step: check_variables
      any_errors_fatal: true

    - name: Install packages, load the kernel module and set sysctls
      ansible.builtin.import_role:
        name: metal.nodenet.node
        rolespec_validate: false
        public: false
      vars:
        fleet_request: {role: prerequisites}
