---
galaxy_info:
  role_name: kube_nat
  namespace: metal
  author: The metal.nodenet authors
  description: Manage the service rules that kube-proxy would create on a node
  license: GPL-3.0-or-later
  min_ansible_version: "2.18"
  platforms:
    - name: GenericLinux
      versions: [all]
  galaxy_tags: [networking, kubernetes, iptables]
dependencies: []
