---
# The action plugin takes each option from its variable: see plugins/plugin_utils/settings.py.
- name: Manage pod NAT rules and sets
  vars:
    nodenet_role_options: true
  block:
    - name: Masquerade traffic that leaves the pod networks
      metal.nodenet.calico_masq:
      register: calico_nat_masq_result
      when: calico_nat_masq | bool

    - name: Translate floating IPs to pod addresses
      metal.nodenet.floating_ip:
      register: calico_nat_floating_ip_result
      when: calico_nat_floating_ip | bool

    - name: Block traffic to unused service addresses, which would loop between node and router
      metal.nodenet.service_loop_block:
      register: calico_nat_service_loop_block_result
      when: calico_nat_service_loop_block | bool

    - name: Maintain the IP set with the node's own addresses
      metal.nodenet.calico_host_ips:
      register: calico_nat_host_ips_result
      when:
        - calico_nat_host_ips | bool
        # Saved files do not contain the node's addresses.
        - calico_nat_saves | default('') | length == 0 or calico_nat_host_ips_addresses | default([]) | length > 0
