---
# Written by tests/tools/role_docs.py.
# The role node loads this file instead of main.yml. Null leaves the value to a variable of that role.
calico_nat_masq: true
calico_nat_floating_ip: true
calico_nat_service_loop_block: true
calico_nat_host_ips: true
calico_nat_masq_allow_empty: false
calico_nat_masq_hosts: []
calico_nat_floating_ip_conntrack_cleanup: true
calico_nat_service_loop_block_pools: []
calico_nat_service_loop_block_strict: false
calico_nat_remote_src: false
calico_nat_calico_version: auto
calico_nat_rule_hashes: true
calico_nat_state: null
calico_nat_backend: null
calico_nat_lock_timeout: null
calico_nat_takeover: null
calico_nat_verify: null
calico_nat_diff_limit: null
calico_nat_state_dir: null
calico_nat_remember: null
calico_nat_refuse: null
calico_nat_floating_ip_allow_empty: false
calico_nat_service_loop_block_allow_empty: false
