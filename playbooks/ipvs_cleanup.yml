---
# Removes what kube-proxy's IPVS mode has left on nodes that now have another mode. Virtual servers of other programs
# stay. Stops at the first node that is still in IPVS mode. Look at the changes first:
#
#   ansible-playbook -i inventory.yml metal.nodenet.ipvs_cleanup --check --diff
#
# Variables: nodenet_hosts; nodenet_serial, see apply.yml.
- name: Check the controller
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars: &variables
    fleet_playbook: ipvs_cleanup
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Enter the command in the log
      ansible.builtin.import_tasks: tasks/enter_command.yml

- name: Clean up after IPVS mode
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  any_errors_fatal: true
  serial: "{{ query('nodenet_variable', 'nodenet_serial')[0] }}"
  vars: *variables
  tasks:
    - name: Check the variables
      metal.nodenet._change_step:
        step: check_variables
      run_once: true

    - name: Remove the virtual servers, interface, chains and sets of kube-proxy
      metal.nodenet.ipvs_cleanup:
