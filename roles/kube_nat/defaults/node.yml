---
# The role node loads these defaults instead of main.yml. So each variable that a user sets has precedence.
kube_nat_cluster: "{{ node_cluster }}"
kube_nat_node_name: "{{ node_name }}"
kube_nat_node_labels: "{{ ({'topology.kubernetes.io/zone': node_zone} if node_zone else node_labels) or omit }}"
kube_nat_node_addresses: "{{ node_addresses }}"
kube_nat_state: "{{ node_state }}"
kube_nat_state_dir: "{{ node_state_dir }}"
kube_nat_families: "{{ node_families }}"
kube_nat_backend: "{{ node_backend }}"
kube_nat_lock_timeout: "{{ node_lock_timeout }}"
kube_nat_takeover: "{{ node_takeover }}"
kube_nat_verify: "{{ node_verify }}"
kube_nat_diff_limit: "{{ node_diff_limit }}"
kube_nat_refuse: "{{ node_refuse }}"
kube_nat_remember: "{{ node_remember }}"
kube_nat_guard: "{{ node_guard }}"
kube_nat_expect_plan: "{{ node_expect_plans.kube_nat_chains | default(omit) }}"
# As in main.yml:
kube_nat_remote_src: false
kube_nat_allow_empty: false
kube_nat_conntrack_cleanup: true
kube_nat_foreign_mark_mask: "0x0"
kube_nat_mode: auto
kube_nat_layout: auto
kube_nat_provide_mark_drop: false
kube_nat_random_fully: auto
