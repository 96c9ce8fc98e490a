---
galaxy_info:
  role_name: persistence
  namespace: metal
  author: The metal.nodenet authors
  description: Restore a node's NAT rules after a reboot or a flush
  license: GPL-3.0-or-later
  min_ansible_version: "2.18"
  platforms:
    - name: GenericLinux
      versions: [all]
  galaxy_tags: [networking, kubernetes, iptables]
dependencies: []
