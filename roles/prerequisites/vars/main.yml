---
prerequisites_sysctls:
  - name: net.ipv4.ip_forward
    enabled: "{{ prerequisites_ip_forward | bool }}"
    reason: the node does not forward IPv4 packets between pods and other networks
    option: prerequisites_ip_forward
  - name: net.ipv6.conf.all.forwarding
    enabled: "{{ prerequisites_ipv6_forwarding | bool }}"
    reason: the node does not forward IPv6 packets between pods and other networks
    option: prerequisites_ipv6_forwarding
  - name: net.bridge.bridge-nf-call-iptables
    enabled: "{{ prerequisites_bridge_nf_call | bool }}"
    reason: pods on the same bridge cannot reach each other through an IPv4 service
    option: prerequisites_bridge_nf_call
  - name: net.bridge.bridge-nf-call-ip6tables
    enabled: "{{ prerequisites_bridge_nf_call | bool }}"
    reason: pods on the same bridge cannot reach each other through an IPv6 service
    option: prerequisites_bridge_nf_call
  - name: net.ipv4.conf.all.route_localnet
    enabled: "{{ prerequisites_route_localnet == 'always' or prerequisites_localnet_by_rules | bool }}"
    reason: node ports do not accept connections to loopback addresses
    option: prerequisites_route_localnet
# The variables allow route_localnet, so the node's service rules decide. If it has none, the sysctl is set, unless
# after_rules.yml will look again.
prerequisites_localnet_by_rules: >-
  {{ prerequisites_route_localnet == 'auto' and
     prerequisites_layout | metal.nodenet.route_localnet(prerequisites_nodeport_addresses,
                                                         prerequisites_localhost_nodeports | bool) }}
prerequisites_skips_localnet: >-
  {{ prerequisites_localnet_by_rules | bool and (prerequisites_node.service_rules == 'without_localhost' or
     (prerequisites_node.service_rules == 'missing' and fleet_rules_follow | default(false) | bool)) }}
prerequisites_enabled_sysctls: >-
  {{ prerequisites_sysctls | selectattr('name', 'eq', fleet_only_sysctl) if fleet_only_sysctl is defined else
     prerequisites_sysctls | selectattr('enabled')
     | rejectattr('option', 'eq', 'prerequisites_route_localnet' if prerequisites_skips_localnet | bool else '') }}
# The interfaces that IPv6 forwarding would cut off from their router.
prerequisites_advertised: "{{ prerequisites_node.advertised if prerequisites_ipv6_forwarding | bool else [] }}"
# For the role node: the mode of kube-proxy and the dataplanes of the Calico modules, as far as it manages their rules.
prerequisites_dataplanes: >-
  {{ ([kube_nat_mode | default('auto')] if node_kube_nat | bool or not node_calico_nat | bool else []) +
     (prerequisites_calico_dataplanes if node_calico_nat | bool else []) }}
prerequisites_calico_dataplanes:
  - "{{ calico_nat_dataplane | default('auto') }}"
  - "{{ calico_nat_masq_dataplane | default(calico_nat_dataplane | default('auto'), true) }}"
  - "{{ calico_nat_floating_ip_dataplane | default(calico_nat_dataplane | default('auto'), true) }}"
# What files/inspect.sh has found.
prerequisites_node: "{{ prerequisites_inspection.stdout | from_yaml }}"
prerequisites_commands: >-
  modprobe sysctl {{ 'ipset iptables-save' if prerequisites_iptables | bool else '' }}
  {{ 'nft' if prerequisites_nftables | bool else '' }}
