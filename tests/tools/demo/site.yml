---
- name: Manage the rules of the nodes
  hosts: nodes
  become: true
  gather_facts: false
  roles: [metal.nodenet.node]
