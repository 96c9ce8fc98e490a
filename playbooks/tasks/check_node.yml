---
# Runs the modules on one node in check mode. Changes no rules, but stores the cluster file in the node's cache. The
# modules save results and errors for the report, so that one failure neither stops other modules nor other nodes.
- name: Check the node
  block:
    - name: Determine the changes
      ansible.builtin.import_role:
        name: metal.nodenet.node
        tasks_from: modules
        rolespec_validate: false
      check_mode: true
      diff: false
  rescue:
    - name: Save the error
      ansible.builtin.import_tasks: save_error.yml
