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
calico_nat_service_loop_block_strict: false
calico_nat_remote_src: false
calico_nat_calico_version: auto
calico_nat_rule_hashes: true
calico_nat_state: present
calico_nat_backend: auto
calico_nat_lock_timeout: 10
calico_nat_takeover: false
calico_nat_verify: true
calico_nat_diff_limit: 5000
calico_nat_state_dir: /var/lib/nodenet
calico_nat_remember: false
calico_nat_refuse: []
calico_nat_floating_ip_allow_empty: false
calico_nat_service_loop_block_allow_empty: false
