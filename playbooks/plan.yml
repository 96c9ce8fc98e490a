---
# Summarises what apply.yml would change on each node. Changes no rules, but stores the cluster file in the
# cache of the nodes. Writes the report plan.html, and plan.json, which apply.yml can enforce.
#
#   ansible-playbook -i inventory.yml metal.nodenet.plan
#
# Variables: those of the role metal.nodenet.node, and
#
#   the table in docs/playbooks.md
- name: Plan the changes of all nodes
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars:
    fleet_playbook: plan
    fleet_hosts: "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    fleet_source: "{{ query('nodenet_variable', 'fleet_source')[0] }}"
    fleet_dest: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
    nodenet_results_dir: nodenet-results
    nodenet_results_only: true
  tasks:
    - name: Read the cluster
      ansible.builtin.import_tasks: tasks/read_cluster.yml

    - name: Plan the node
      block:
        - name: Determine the changes
          nodenet_plan_node:
            cluster: "{{ fleet_snapshot.path | default('') }}"
            preview: "{{ fleet_snapshot.preview | default('') }}"
            results_dir: "{{ nodenet_results_dir }}"
          vars:
            nodenet_has_look: true
      rescue:
        - name: Save the error
          ansible.builtin.import_tasks: tasks/save_error.yml

    - name: Report
      ansible.builtin.import_tasks: tasks/report.yml

    - name: Fail if a node could not be planned, or if changes are not accepted
      ansible.builtin.fail:
        msg: "{{ fleet_report.failure }}"
      run_once: true
      when: fleet_report.failure | length > 0
