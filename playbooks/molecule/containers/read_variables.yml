---
# Writes what the scenario for users needs to know about each host to variables_file, without connecting to a host.
- name: Read the variables of all hosts
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Write the variables
      nodenet_read_variables:
        dest: "{{ variables_file }}"
        playbook: "{{ molecule_playbook }}"
