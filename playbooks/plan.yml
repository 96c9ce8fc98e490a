---
# Shows in one table what apply.yml would change on each node. Changes no rules, but stores the cluster file in the
# cache of the nodes. Writes the report plan.html, and plan.json, which apply.yml can enforce.
#
#   ansible-playbook -i inventory.yml metal.nodenet.plan
#
# Variables: those of the role metal.nodenet.node, and
#
#   nodenet_hosts                     hosts to plan (default all)
#   nodenet_slice                     this run is one slice of a job, so it may have none of these hosts (default: true
#                                     in a workflow of AWX, otherwise false)
#   nodenet_node_timeout              in every playbook, the seconds after which a node that has not finished one
#                                     command or file transfer has failed (default 240, and 1 more for each 50
#                                     services; 1800 to install packages). See docs/limits.md
#   nodenet_cluster_file              path of a file on the controller with the cluster's objects (JSON or YAML, also
#                                     with gzip), of a directory with such files, or several paths with commas between
#                                     them
#   nodenet_cluster_api               read the objects from the Kubernetes API instead. Options such as kubeconfig and
#                                     context
#   nodenet_cluster_objects           use this list of objects instead. Without these three variables, the source is
#                                     that of the inventory plugin metal.nodenet.cluster, or else node_cluster
#   nodenet_current_endpoints         list endpoints that have moved in a line of their own, and make a plan that stays
#                                     valid when more of them move (default false)
#   nodenet_proposed                  make a preview: show what these manifests would change once they are applied.
#                                     Files or directories on the controller. See docs/preview.md
#   nodenet_proposed_deletions        the same for manifests that would be deleted
#   nodenet_refuse                    with losses, fail if the summary has a red line. A preview also fails on effects
#   nodenet_saves                     a preview reads the nodes from this archive of collect.yml, and not over SSH
#   nodenet_access                    with none, a preview reads no node. It uses the objects and the variables alone
#   nodenet_select                    use only some objects: a dictionary with a JMESPath expression for each kind
#   nodenet_allow_empty               accept a cluster without services (default false)
#   nodenet_max_service_loss_percent  fail if more than this percentage of the services has disappeared since the last
#                                     plan or apply (default 20)
#   nodenet_service_cidrs, nodenet_node_networks
#                                     networks that must not overlap with each other or with IP pools
#   nodenet_overlaps                  what to do if they overlap: fail (default), warn or ignore
#   nodenet_fail_on                   if this list has the entry changes, fail if a node would change. See docs/ci.md
#   nodenet_dir                       directory on the controller for snapshots and plans (default .nodenet in the
#                                     directory of the inventory)
- name: Plan the changes of all nodes
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
  vars:
    fleet_dest: "{{ fleet_dir }}"
    fleet_previews: true
    fleet_ignore_plan: >-
      {{ nodenet_proposed | default('') is truthy or nodenet_proposed_deletions | default('') is truthy }}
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
            current_endpoints: "{{ nodenet_current_endpoints | default(false) | bool }}"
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
