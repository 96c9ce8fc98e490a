---
# The hosts of all plays. A job that AWX slices is a workflow, and each slice gets only a part of the inventory.
fleet_hosts: >-
  {{ groups | metal.nodenet.node_hosts(nodenet_hosts | default(none), required=true, is_slice=fleet_slice) }}
fleet_slice: "{{ nodenet_slice | default(awx_workflow_job_id is defined) | bool }}"
# The sizes of the batches. The keywords of a play do not see the variables of the inventory.
# Those of the first play do not even see hostvars, so a play with batches must follow another one.
fleet_serial: "{{ query('nodenet_variable', 'nodenet_serial', hosts=fleet_hosts)[0] }}"
