---
nodenet_cluster_file: "{{ shared_directory }}/files/cluster-changed.yml"
nodenet_plan: "{{ nodenet_dir }}/plan.json"
nodenet_serial: 100%
