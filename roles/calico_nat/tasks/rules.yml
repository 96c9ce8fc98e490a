---
# The action plugin takes each option from its variable, and skips a module that is switched off:
# see plugins/plugin_utils/common/variables/settings.py.
- name: Manage pod NAT rules and sets
  vars:
    nodenet_role_options: true
  tags: [nodenet, calico_nat]
  block:
    - name: Masquerade traffic that leaves the pod networks
      metal.nodenet.calico_masq:
      register: calico_nat_masq_result

    - name: Translate floating IPs to pod addresses
      metal.nodenet.floating_ip:
      register: calico_nat_floating_ip_result

    - name: Block traffic to unused service addresses, which would loop between node and router
      metal.nodenet.service_loop_block:
      register: calico_nat_service_loop_block_result

    - name: Maintain the IP set with the node's own addresses
      metal.nodenet.calico_host_ips:
      register: calico_nat_host_ips_result
