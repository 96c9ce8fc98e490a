---
# Written by tests/tools/role_docs.py.
# The role node loads this file instead of main.yml. Null leaves the value to a variable of that role.
kube_nat_remote_src: false
kube_nat_allow_empty: false
kube_nat_conntrack_cleanup: true
kube_nat_foreign_mark_mask: '0x0'
kube_nat_layout: auto
kube_nat_provide_mark_drop: false
kube_nat_random_fully: auto
kube_nat_state: null
kube_nat_backend: null
kube_nat_lock_timeout: null
kube_nat_takeover: null
kube_nat_verify: null
kube_nat_diff_limit: null
kube_nat_state_dir: null
kube_nat_remember: null
kube_nat_refuse: null
kube_nat_mode: auto
