---
node_prerequisites: true
node_persistence: true
node_remember: "{{ node_persistence }}"
node_cluster: []
# This and node_zone are templates, so that the role can tell them from an empty text that the user has set.
node_name: "{{ '' }}"
node_labels: {}
node_zone: "{{ '' }}"
node_addresses: []
node_state: present
node_state_dir: /var/lib/nodenet
node_families: []
node_backend: auto
node_lock_timeout: 10
node_takeover: false
node_verify: true
node_diff_limit: 5000
# A template, so that the role can tell this default from an empty list that the user has set.
node_refuse: "{{ [] }}"
node_accept: []
node_guard: ""
node_expect_plans: {}
