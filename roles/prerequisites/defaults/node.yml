---
# The role node loads these defaults instead of main.yml. So each variable that a user sets has precedence.
prerequisites_layout: "{{ kube_nat_layout | default('auto') }}"
prerequisites_nodeport_addresses: "{{ kube_nat_nodeport_addresses | default([]) }}"
prerequisites_localhost_nodeports: >-
  {{ node_kube_nat | bool and kube_nat_mode | default('auto') != 'nftables'
     and (kube_nat_localhost_nodeports | default(none) is none or kube_nat_localhost_nodeports | bool) }}
prerequisites_iptables: "{{ prerequisites_dataplanes | reject('eq', 'nftables') | list | length > 0 }}"
prerequisites_nftables: "{{ 'nftables' in prerequisites_dataplanes }}"
# As in main.yml:
prerequisites_install: true
prerequisites_packages: []
prerequisites_br_netfilter: true
prerequisites_ip_forward: true
prerequisites_ipv6_forwarding: true
prerequisites_bridge_nf_call: true
prerequisites_route_localnet: auto
prerequisites_sysctl_file: /etc/sysctl.d/90-nodenet.conf
prerequisites_modules_file: /etc/modules-load.d/nodenet.conf
