---
# Written by tests/tools/role_docs.py.
calico_nat_masq: true
calico_nat_floating_ip: true
calico_nat_service_loop_block: true
calico_nat_host_ips: true
calico_nat_masq_allow_empty: false
calico_nat_masq_hosts: []
calico_nat_floating_ip_conntrack_cleanup: true
calico_nat_service_loop_block_pools: []
calico_nat_remote_src: false
calico_nat_calico_version: auto
calico_nat_rule_hashes: true
calico_nat_floating_ip_allow_empty: false
calico_nat_service_loop_block_allow_empty: false
