---
nodenet_cluster_file: "{{ shared_directory }}/../fleet/files/cluster.yml"
# Disable healing, which would repair the drift before the scenario detects it.
node_persistence: false
node_calico_nat: false
node_prerequisites: false

# The batches that the last playbook of run_playbook.yml has begun.
batches: "{{ playbook_run.stdout | regex_findall('TASK .* Begin batch (.*)]') }}"
