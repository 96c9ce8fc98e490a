---
galaxy_info:
  role_name: calico_nat
  namespace: metal
  author: The metal.nodenet authors
  description: Manage the NAT rules and IP sets that Calico's Felix would create on a node
  license: GPL-3.0-or-later
  min_ansible_version: "2.18"
  platforms:
    - name: GenericLinux
      versions: [all]
  galaxy_tags: [networking, kubernetes, iptables]
dependencies: []
