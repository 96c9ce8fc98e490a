---
# The role node loads these defaults instead of main.yml. So each variable that a user sets has precedence.
calico_nat_cluster: "{{ node_cluster }}"
calico_nat_node_name: "{{ node_name }}"
calico_nat_state: "{{ node_state }}"
calico_nat_state_dir: "{{ node_state_dir }}"
calico_nat_families: "{{ node_families }}"
calico_nat_backend: "{{ node_backend }}"
calico_nat_lock_timeout: "{{ node_lock_timeout }}"
calico_nat_takeover: "{{ node_takeover }}"
calico_nat_verify: "{{ node_verify }}"
calico_nat_diff_limit: "{{ node_diff_limit }}"
calico_nat_refuse: "{{ node_refuse }}"
calico_nat_remember: "{{ node_remember }}"
calico_nat_guard: "{{ node_guard }}"
calico_nat_expect_plans: "{{ node_expect_plans }}"
# As in main.yml:
calico_nat_masq: true
calico_nat_floating_ip: true
calico_nat_service_loop_block: true
calico_nat_host_ips: true
calico_nat_masq_allow_empty: false
calico_nat_masq_hosts: []
calico_nat_floating_ip_allow_empty: false
calico_nat_floating_ip_conntrack_cleanup: true
calico_nat_service_loop_block_allow_empty: false
calico_nat_service_loop_block_pools: []
calico_nat_service_loop_block_strict: false
calico_nat_remote_src: false
calico_nat_calico_version: auto
calico_nat_rule_hashes: true
