---
DOCUMENTATION:
  name: node_hosts
  short_description: Select the hosts of an inventory that are nodes
  version_added: 0.1.0
  author:
    - the metal.nodenet authors
  description:
    - These are all hosts. In an inventory of kubespray, the bastion and hosts that only run etcd are left out.
    - All playbooks of the collection use this filter for their hosts. It fails if C(--tags), C(--skip-tags) or
      C(--start-at-task) would run only a part of such a playbook, or nothing at all.
  positional: pattern
  options:
    _input:
      description: The variable C(groups).
      type: dict
      required: true
    pattern:
      description: A pattern or a list of patterns to return instead, as in the variable C(nodenet_hosts).
      type: raw
    required:
      description:
        - Whether to fail if the inventory is empty, if a part of O(pattern) matches neither a host nor a group, or if
          O(pattern) selects no host within C(--limit).
      type: bool
      default: false
    is_slice:
      description: Whether the run has only a part of the hosts. A fault of O(pattern) is a warning then.
      type: bool
      default: false

EXAMPLES: |
  hosts: "{{ groups | metal.nodenet.node_hosts }}"

RETURN:
  _value:
    description: A pattern for hosts.
    type: raw
