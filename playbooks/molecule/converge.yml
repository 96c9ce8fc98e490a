---
# A step of the scenario that molecule_init.yml copies. See docs/molecule.md.
- name: Converge
  hosts: "{{ groups | metal.nodenet.node_hosts('localhost') }}"
  gather_facts: false
  tasks:
    - name: Write the rules of the containers
      nodenet_molecule:
        step: converge
