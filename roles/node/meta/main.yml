---
galaxy_info:
  role_name: node
  namespace: metal
  author: The metal.nodenet authors
  description: Manage all service and pod NAT rules of a node with one set of variables
  license: GPL-3.0-or-later
  min_ansible_version: "2.18"
  platforms:
    - name: GenericLinux
      versions: [all]
  galaxy_tags: [networking, kubernetes, iptables]
dependencies: []
