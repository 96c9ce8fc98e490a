---
DOCUMENTATION:
  name: node_hosts
  short_description: Select the hosts of an inventory that are nodes
  version_added: 0.1.0
  author:
    - the metal.nodenet authors
  description:
    - These are all hosts. In an inventory of kubespray, the bastion and hosts that only run etcd are left out.
  options:
    _input:
      description: The variable C(groups).
      type: dict
      required: true

EXAMPLES: |
  hosts: "{{ groups | metal.nodenet.node_hosts }}"

RETURN:
  _value:
    description: A pattern for hosts.
    type: str
