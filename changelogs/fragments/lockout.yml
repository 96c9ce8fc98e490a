---
bugfixes:
  - Change windows - To take over an address and port on which a process of the node listens is a loss.
breaking_changes:
  - Roles - The roles and ``apply`` refuse a Service or floating IP that takes over the port on which Ansible reaches a node, until
    ``nodenet_accept`` names it.
