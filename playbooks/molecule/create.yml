---
# A step of the scenario that molecule_init.yml copies. See docs/molecule.md.
- name: Create
  hosts: "{{ groups | metal.nodenet.node_hosts('localhost') }}"
  gather_facts: false
  tasks:
    - name: Start and connect the containers
      nodenet_molecule:
        step: create
