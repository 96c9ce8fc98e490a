---
# Audits a node for verify.yml. The result replaces an earlier one.
- name: Audit the node
  block:
    - name: Compare the node with the cluster
      metal.nodenet.node_audit:
        snapshot: "{{ fleet_snapshot }}"
        saves: "{{ query('nodenet_variable', 'nodenet_saves')[0] or omit }}"
        connect: "{{ nodenet_connect is defined and query('nodenet_variable', 'nodenet_connect')[0] }}"
        tolerance: "{{ query('nodenet_variable', 'nodenet_recheck_delay')[0] }}"
  rescue:
    - name: Save the error
      ansible.builtin.import_tasks: tasks/save_error.yml
