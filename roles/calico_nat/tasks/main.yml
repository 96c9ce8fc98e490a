---
- name: Masquerade traffic that leaves the pod networks
  metal.nodenet.calico_masq:
    # The options that all four modules share.
    <<: &shared_options
      state: "{{ calico_nat_state }}"
      families: "{{ calico_nat_families | default(omit, true) }}"
      backend: "{{ calico_nat_backend }}"
      lock_timeout: "{{ calico_nat_lock_timeout }}"
      takeover: "{{ calico_nat_takeover }}"
      verify: "{{ calico_nat_verify }}"
      diff_limit: "{{ calico_nat_diff_limit }}"
      state_dir: "{{ calico_nat_state_dir }}"
      remember: "{{ calico_nat_remember }}"
      guard: "{{ calico_nat_guard | default(omit, true) }}"
      refuse: "{{ calico_nat_refuse }}"
      saves: "{{ calico_nat_saves | default(omit, true) }}"
      calico_version: "{{ calico_nat_calico_version }}"
      node_name: "{{ calico_nat_node_name | default(omit, true) }}"
      rule_hashes: "{{ calico_nat_rule_hashes }}"
      insert_mode: "{{ calico_nat_insert_mode | default(omit) }}"
    cluster: "{{ omit if calico_nat_masq_pools is defined else calico_nat_cluster | default(omit, true) }}"
    remote_src: "{{ calico_nat_remote_src }}"
    expect_plan: "{{ calico_nat_expect_plans.calico_masq | default(omit) }}"
    allow_empty: "{{ calico_nat_masq_allow_empty }}"
    dataplane: "{{ calico_nat_masq_dataplane | default(calico_nat_dataplane) | default(omit) }}"
    exclusions: "{{ calico_nat_masq_exclusions | default(omit) }}"
    external_nodes: "{{ calico_nat_masq_external_nodes | default(omit) }}"
    feature_detect_override: "{{ calico_nat_masq_feature_detect_override | default(omit) }}"
    hosts: "{{ calico_nat_masq_hosts }}"
    interface_filter: "{{ calico_nat_masq_interface_filter | default(omit) }}"
    max_ipset_size: "{{ calico_nat_masq_max_ipset_size | default(omit) }}"
    nat_outgoing_address: "{{ calico_nat_masq_nat_outgoing_address | default(omit) }}"
    nat_port_range: "{{ calico_nat_masq_nat_port_range | default(omit) }}"
    pools: "{{ calico_nat_masq_pools | default(omit) }}"
  register: calico_nat_masq_result
  when: calico_nat_masq | bool

- name: Translate floating IPs to pod addresses
  metal.nodenet.floating_ip:
    <<: *shared_options
    cluster: >-
      {{ omit if calico_nat_floating_ip_mappings is defined or calico_nat_floating_ip_objects is defined
         else calico_nat_cluster | default(omit, true) }}
    remote_src: "{{ calico_nat_remote_src }}"
    expect_plan: "{{ calico_nat_expect_plans.floating_ip | default(omit) }}"
    allow_empty: "{{ calico_nat_floating_ip_allow_empty }}"
    conntrack_cleanup: "{{ calico_nat_floating_ip_conntrack_cleanup }}"
    dataplane: "{{ calico_nat_floating_ip_dataplane | default(calico_nat_dataplane) | default(omit) }}"
    enabled: "{{ calico_nat_floating_ip_enabled | default(omit) }}"
    feature_detect_override: "{{ calico_nat_floating_ip_feature_detect_override | default(omit) }}"
    mappings: "{{ calico_nat_floating_ip_mappings | default(omit) }}"
    metadata_address: "{{ calico_nat_floating_ip_metadata_address | default(omit) }}"
    objects: "{{ calico_nat_floating_ip_objects | default(omit) }}"
  register: calico_nat_floating_ip_result
  when: calico_nat_floating_ip | bool

- name: Block traffic to unused service addresses, which would loop between node and router
  metal.nodenet.service_loop_block:
    <<: *shared_options
    cluster: >-
      {{ omit if calico_nat_service_loop_block_cidrs is defined
         or calico_nat_service_loop_block_bgp_configuration is defined
         else calico_nat_cluster | default(omit, true) }}
    remote_src: "{{ calico_nat_remote_src }}"
    expect_plan: "{{ calico_nat_expect_plans.service_loop_block | default(omit) }}"
    action: "{{ calico_nat_service_loop_block_action | default(omit) }}"
    allow_empty: "{{ calico_nat_service_loop_block_allow_empty }}"
    bgp_configuration: "{{ calico_nat_service_loop_block_bgp_configuration | default(omit) }}"
    cidrs: "{{ calico_nat_service_loop_block_cidrs | default(omit) }}"
    dataplane: "{{ calico_nat_dataplane | default(omit) }}"
    pools: "{{ calico_nat_service_loop_block_pools }}"
    strict: "{{ calico_nat_service_loop_block_strict }}"
  register: calico_nat_service_loop_block_result
  when: calico_nat_service_loop_block | bool

- name: Maintain the IP set with the node's own addresses
  metal.nodenet.calico_host_ips:
    <<: *shared_options
    cluster: "{{ calico_nat_cluster | default(omit, true) }}"
    remote_src: "{{ calico_nat_remote_src }}"
    expect_plan: "{{ calico_nat_expect_plans.calico_host_ips | default(omit) }}"
    addresses: "{{ calico_nat_host_ips_addresses | default(omit, true) }}"
    dataplane: "{{ calico_nat_dataplane | default(omit) }}"
    exclude_interfaces: "{{ calico_nat_host_ips_exclude_interfaces | default(omit) }}"
    forward_check: "{{ calico_nat_host_ips_forward_check | default(omit) }}"
    iptables_mark_mask: "{{ calico_nat_host_ips_iptables_mark_mask | default(omit) }}"
    max_ipset_size: "{{ calico_nat_host_ips_max_ipset_size | default(omit) }}"
    nodeport_ranges: "{{ calico_nat_host_ips_nodeport_ranges | default(omit) }}"
    wireguard: "{{ calico_nat_host_ips_wireguard | default(omit) }}"
    workload_prefixes: "{{ calico_nat_host_ips_workload_prefixes | default(omit) }}"
  register: calico_nat_host_ips_result
  when:
    - calico_nat_host_ips | bool
    # Saved files do not contain the node's addresses.
    - calico_nat_saves | default('') | length == 0 or calico_nat_host_ips_addresses | default([]) | length > 0
