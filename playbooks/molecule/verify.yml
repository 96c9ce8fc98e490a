---
# A step of the scenario that molecule_init.yml copies. See docs/molecule.md.
- name: Verify
  hosts: "{{ groups | metal.nodenet.node_hosts('localhost') }}"
  gather_facts: false
  tasks:
    - name: Send packets and compare the replies with the export
      nodenet_molecule:
        step: verify
