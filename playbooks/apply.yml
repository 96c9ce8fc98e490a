---
# Applies the desired state to all nodes: first to one canary node, then to the others in batches.
# A node that is not confirmed rolls back. See docs/runbook.md.
#
#   ansible-playbook -i inventory.yml metal.nodenet.apply -e nodenet_plan=.nodenet/plan.json
#
# Variables: those of plan.yml, and
#
#   nodenet_strict                  demand a plan, a probe and a guard; refuse hosts that are not Nodes, and losses that
#                                   the plan did not show; refuse any misspelled variable, and not only those that
#                                   protect the window (default false)
#   nodenet_plan                    path of a plan.json. If anything has changed since this plan, the run fails before
#                                   it changes a node. Without it, apply writes whatever the cluster requires
#   nodenet_current_endpoints       read the endpoints again before each batch. They may differ from those of the plan,
#                                   which must be made with this variable, too (default false)
#   nodenet_planned_input           apply the cluster file of the plan, even if the cluster has changed since (default
#                                   false)
#   nodenet_refuse                  effects on connections that this run must not have, such as [losses]. A node with
#                                   such changes keeps its old rules. See docs/plans.md. It adds to node_refuse and
#                                   kube_nat_refuse
#   nodenet_serial                  sizes of the batches (default [1, "20%", "100%"]). In the inventory, the value of
#                                   the first host counts
#   nodenet_commit_confirm          use a guard (default true). Without it, a node keeps its new rules even if a probe
#                                   fails, and rollback.yml cannot undo the run
#   nodenet_commit_confirm_timeout  seconds until an unconfirmed node rolls back (default 120)
#   nodenet_node_timeout            as in plan.yml, but the default is at least twice nodenet_commit_confirm_timeout.
#                                   Without this variable, a node that hangs fails in time for the others of its batch
#                                   to be confirmed. If you set it, keep it well below the guard's timeout, or a node
#                                   that hangs makes its whole batch roll back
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
    - vars/window.yml
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: ../roles/node/tasks/check_ansible.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml

    - name: Read the cluster, and compare it with the plan
      nodenet_start:
        window: "{{ fleet_window }}"
        source: "{{ fleet_source }}"
        dest: "{{ fleet_dir }}/snapshots"
      run_once: true
      register: fleet_snapshot

    - name: Name the results of the modules
      ansible.builtin.include_vars: vars/results.yml
      run_once: true

- name: Check that no node has changed since the plan
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
    - vars/window.yml
  tasks:
    - name: Compare all nodes with the plan
      when: fleet_by_plan or fleet_snapshot.judges_losses
      block:
        - name: Compare the node with the plan
          nodenet_compare_nodes:
            window: "{{ fleet_window }}"
            cluster: "{{ fleet_snapshot.path | default('') }}"
            judges_losses: "{{ fleet_snapshot.judges_losses }}"
          # The next task stops the run.
          ignore_errors: true  # noqa: ignore-errors

        - name: Stop unless all nodes are as planned
          nodenet_compare_nodes:
            judges_losses: "{{ fleet_snapshot.judges_losses }}"
          run_once: true

- name: Apply
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  become: true
  max_fail_percentage: 0
  serial: "{{ fleet_serial }}"
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
    - vars/window.yml
  vars:
    # A lost connection fails the task, so that the node is rolled back.
    fleet_applying: true
  tasks:
    - name: Start the batch
      nodenet_start:
        window: "{{ fleet_window }}"
        source: "{{ fleet_source }}"
        dest: "{{ fleet_dir }}/snapshots"
        run: "{{ fleet_snapshot }}"
      run_once: true
      any_errors_fatal: true
      register: fleet_snapshot

    - name: Apply
      ansible.builtin.import_tasks: tasks/apply_node.yml

    - name: Record the outcome, and stop if a node failed
      nodenet_outcome:
        changes: "{{ fleet_written.changes | default([]) if fleet_decision.changes | default([]) else [] }}"
        failure: "{{ fleet_failure | default({}) }}"
        rollback: "{{ fleet_rollback if fleet_failure is defined else {} }}"
        is_armed: "{{ fleet_is_armed }}"
        is_confirmed: "{{ fleet_is_confirmed }}"
      any_errors_fatal: true
