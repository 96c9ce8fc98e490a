---
galaxy_info:
  role_name: follow
  namespace: metal
  author: The metal.nodenet authors
  description: Keep a node's NAT rules up to date with the cluster
  license: GPL-3.0-or-later
  min_ansible_version: "2.18"
  platforms:
    - name: GenericLinux
      versions: [all]
  galaxy_tags: [networking, kubernetes, iptables]
dependencies: []
