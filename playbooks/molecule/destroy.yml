---
# A step of the scenario that molecule_init.yml copies. See docs/molecule.md.
- name: Destroy
  hosts: "{{ groups | metal.nodenet.node_hosts('localhost') }}"
  gather_facts: false
  tasks:
    - name: Remove the containers
      nodenet_molecule:
        step: destroy
