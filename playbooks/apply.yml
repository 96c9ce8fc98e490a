---
# Applies the desired state to all nodes: first to one canary node, then to the others in batches. On each node, a guard
# (rollback timer) starts before rules change. The node keeps the new rules only if Ansible can connect to it again and
# the probes in nodenet_probes succeed. By default there are no probes, and the changes are not compared with a plan.
# The run stops after the first batch with a failed node. It ends with a table of what happened on each node.
#
#   ansible-playbook -i inventory.yml metal.nodenet.apply -e nodenet_plan=.nodenet/plan.json
#
# Variables: those of plan.yml, and
#
#   nodenet_plan                    path of a plan.json. If anything has changed since this plan, the run fails before
#                                   it changes a node. Without it, apply writes whatever the cluster requires
#   nodenet_current_endpoints       read the endpoints again before each batch. They may differ from those of the plan,
#                                   which must be made with this variable, too (default false)
#   nodenet_planned_input           apply the cluster file of the plan, even if the cluster has changed since (default
#                                   false)
#   nodenet_refuse                  effects on connections that this run must not have, such as [dropped,
#                                   unmasqueraded]. A node with such changes keeps its old rules. See the option refuse
#                                   of metal.nodenet.kube_nat_chains. It adds to node_refuse and kube_nat_refuse
#   nodenet_serial                  sizes of the batches (default [1, "20%", "100%"])
#   nodenet_commit_confirm          use a guard (default true). Without it, a node keeps its new rules even if a probe
#                                   fails, and rollback.yml cannot undo the run
#   nodenet_commit_confirm_timeout  seconds until an unconfirmed node rolls back (default 120)
#   nodenet_node_timeout            as in plan.yml, but the default is at least twice nodenet_commit_confirm_timeout.
#                                   A batch waits for a node that hangs, so with the default, the guards of all its
#                                   nodes roll back. With a limit well below the guard's, the others are confirmed
#   nodenet_probes                  checks that must succeed before a node is confirmed. Each has a name, optionally
#                                   from: controller (default node), and one of
#                                     command: [argv]
#                                     tcp: {host, port}
#                                     url, with status_code (200) and validate_certs (true)
#                                   Failed probes are repeated: retries (3), delay (2 seconds)
#   nodenet_probe_tasks             path of a file with tasks that must succeed, too
- name: Read the cluster
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
  tasks:
    - name: Start the run
      metal.nodenet.change_step:
        step: start_apply
      run_once: true
      register: fleet_run

    - name: Read and check the cluster
      ansible.builtin.import_tasks: tasks/check_input.yml

- name: Check that no node has changed since the plan
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
  vars:
    fleet_options: "{{ fleet_check_options }}"
  tasks:
    - name: Compare all nodes with the plan
      when: fleet_by_plan
      block:
        - name: Run the modules in check mode
          ansible.builtin.import_tasks: tasks/check_node.yml

        - name: Compare all nodes with the plan
          metal.nodenet.change_step:
            step: check_nodes
          run_once: true

- name: Apply
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  max_fail_percentage: 0
  serial: "{{ nodenet_serial | default([1, '20%', '100%']) }}"
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
  vars:
    # The modules print their results and diffs instead of saving them for a report. They fail if they lose the
    # connection, so that the node is rolled back.
    fleet_applying: true
  tasks:
    - name: Start the batch
      metal.nodenet.change_step:
        step: start
      run_once: true

    - name: Read the current endpoints
      ansible.builtin.include_tasks:
        file: tasks/check_input.yml
        apply:
          any_errors_fatal: true
      when: fleet_current_endpoints

    - name: Apply
      ansible.builtin.import_tasks: tasks/apply_node.yml

    - name: Record the outcome, and stop if a node failed
      metal.nodenet.change_step:
        step: applied
      any_errors_fatal: true
