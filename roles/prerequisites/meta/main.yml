---
galaxy_info:
  role_name: prerequisites
  namespace: metal
  author: The metal.nodenet authors
  description: Install the packages, kernel module and sysctls that service and pod NAT needs
  license: GPL-3.0-or-later
  min_ansible_version: "2.18"
  platforms:
    - name: Debian
      versions: [all]
    - name: Ubuntu
      versions: [all]
    - name: EL
      versions: [all]
    - name: opensuse
      versions: [all]
  galaxy_tags: [networking, kubernetes, iptables]
dependencies: []
