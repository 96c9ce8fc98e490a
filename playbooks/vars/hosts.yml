---
# The hosts of all plays. A job that AWX slices is a workflow, and each slice gets only a part of the inventory.
fleet_hosts: >-
  {{ groups | metal.nodenet.node_hosts(nodenet_hosts | default(none), required=true, is_slice=fleet_slice) }}
fleet_slice: "{{ nodenet_slice | default(awx_workflow_job_id is defined) | bool }}"
