---
# Written by tests/tools/role_docs.py.
kube_nat_remote_src: false
kube_nat_allow_empty: false
kube_nat_conntrack_cleanup: true
kube_nat_foreign_mark_mask: '0x0'
kube_nat_layout: auto
kube_nat_provide_mark_drop: false
kube_nat_random_fully: auto
kube_nat_mode: auto
