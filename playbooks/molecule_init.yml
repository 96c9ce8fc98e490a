---
# Copies a Molecule scenario to molecule/nodenet in the current directory. The scenario tests your variables with real
# packets on containers, see docs/molecule.md. If you have changed one of its files, the playbook fails and copies
# nothing.
#
#   ansible-playbook -i localhost, metal.nodenet.molecule_init
- name: Copy the Molecule scenario
  hosts: "{{ groups | metal.nodenet.node_hosts('localhost') }}"
  gather_facts: false
  vars:
    ansible_connection: local
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    init_directory: "{{ 'molecule/nodenet' | realpath }}"
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: ../roles/node/tasks/check_ansible.yml

    - name: Refuse to overwrite changed files
      ansible.builtin.assert:
        that: >-
          init_copy is not exists or lookup('ansible.builtin.file', init_copy) == lookup('ansible.builtin.file', item)
        fail_msg: "{{ init_copy }} differs from the collection's file. To get a new scenario, move its directory away"
        quiet: true
      vars:
        init_copy: "{{ init_directory }}/{{ item | basename }}"
      loop: "{{ query('ansible.builtin.fileglob', playbook_dir ~ '/files/molecule/*.yml') }}"
      loop_control:
        label: "{{ item | basename }}"

    - name: Copy the scenario
      ansible.builtin.copy:
        src: molecule/
        dest: "{{ init_directory }}/"
        force: false
        mode: "0644"
        directory_mode: "0755"
