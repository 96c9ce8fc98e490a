---
# Copies a Molecule scenario to molecule/nodenet in the current directory. The scenario tests your playbook with real
# packets on containers, see docs/molecule.md. The playbook never replaces a file. If you have changed a file of the
# scenario, it fails and copies nothing, unless you ask for a CI file.
#
#   ansible-playbook -i localhost, metal.nodenet.molecule_init
#
# Variables:
#
#   the table in docs/variable-index.md
- name: Copy the Molecule scenario
  hosts: "{{ groups | metal.nodenet.node_hosts('localhost') }}"
  gather_facts: false
  vars:
    fleet_playbook: molecule_init
    ansible_connection: local
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Add the files
      nodenet_init:
        dest: "{{ '.' | realpath }}"
