---
nodenet_cluster_file: "{{ shared_directory }}/files/cluster-changed.yml"
nodenet_plan: "{{ nodenet_dir }}/plan.json"
nodenet_serial: 100%
# The healer runs every 2 seconds here, and each module waits for it. On a busy machine, that takes minutes.
nodenet_commit_confirm_timeout: 900
