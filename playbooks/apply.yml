---
# Applies the desired state to all nodes: first to one canary node, then to the others in batches. On each node, a guard
# (rollback timer) starts before rules change. The node keeps the new rules only if it can be reached again and all
# probes succeed. The run stops after the first batch with a failed node.
#
#   ansible-playbook -i inventory.yml metal.nodenet.apply -e nodenet_plan=.nodenet/plan.json
#
# Variables: those of plan.yml, and
#
#   nodenet_plan                    path of a plan.json. If anything has changed since this plan, the run fails before
#                                   it changes a node
#   nodenet_planned_input           apply the cluster file of the plan, even if the cluster has changed since (default
#                                   false)
#   nodenet_refuse                  effects on connections that this run must not have, such as [dropped,
#                                   unmasqueraded]. A node with such changes keeps its old rules. See the option refuse
#                                   of metal.nodenet.kube_nat_chains
#   nodenet_serial                  sizes of the batches (default [1, "20%", "100%"])
#   nodenet_commit_confirm          use a guard (default true)
#   nodenet_commit_confirm_timeout  seconds until an unconfirmed node rolls back (default 120)
#   nodenet_probes                  checks that must succeed before a node is confirmed. Each has a name, optionally
#                                   from: controller (default node), and one of
#                                     command: [argv]
#                                     tcp: {host, port}
#                                     url, with status_code (200) and validate_certs (true)
#                                   Failed probes are repeated: retries (3), delay (2 seconds)
#   nodenet_probe_tasks             path of a file with tasks that must succeed, too
- name: Read the cluster
  hosts: "{{ nodenet_hosts | default('all') if groups['all'] else 'localhost' }}"
  gather_facts: false
  any_errors_fatal: true
  vars_files:
    - vars/fleet.yml
  tasks:
    - name: Read the cluster
      ansible.builtin.import_tasks: tasks/read_cluster.yml

    - name: Generate the run id
      ansible.builtin.set_fact:
        fleet_run_id: "{{ now(utc=true, fmt='%Y%m%dT%H%M%SZ') }}-{{ lookup('ansible.builtin.password', fleet_random)
        | lower }}"
      vars:
        fleet_random: /dev/null chars=digits length=6
      run_once: true

    - name: Load the plan
      ansible.builtin.include_tasks: tasks/load_plan.yml
      when: fleet_by_plan

- name: Check that no node has changed since the plan
  hosts: "{{ nodenet_hosts | default('all') }}"
  gather_facts: false
  become: true
  vars_files:
    - vars/fleet.yml
  vars:
    fleet_remember: "{{ fleet_persistence }}"
  tasks:
    - name: Compare all nodes with the plan
      when: fleet_by_plan
      block:
        - name: Run the modules in check mode
          ansible.builtin.include_tasks: tasks/check_node.yml

        - name: Report nodes that are not in the plan
          ansible.builtin.set_fact:
            fleet_error: "this node is not in {{ nodenet_plan }}, or could not be planned"
          when: fleet_expected_plans | length == 0

        - name: Report
          ansible.builtin.include_tasks: tasks/report.yml

        - name: Stop if a node differs from the plan
          ansible.builtin.fail:
            msg: >-
              {{ fleet_report.failed_hosts | metal.nodenet.compact_hosts }}: not as planned, the table shows the reason.
              No node was changed. Run plan.yml again and review the new plan
          run_once: true
          when: fleet_report.failed_hosts | length > 0

- name: Apply
  hosts: "{{ nodenet_hosts | default('all') }}"
  gather_facts: false
  become: true
  ignore_unreachable: true
  max_fail_percentage: 0
  serial: "{{ nodenet_serial | default([1, '20%', '100%']) }}"
  vars_files:
    - vars/fleet.yml
  vars:
    # The modules print their results and diffs instead of saving them for a report.
    fleet_applying: true
  tasks:
    - name: Show the nodes of this batch
      ansible.builtin.debug:
        msg: >-
          {{ ansible_play_batch | metal.nodenet.compact_hosts }}: {{ ansible_play_batch | length }} of
          {{ ansible_play_hosts_all | length }} nodes
      run_once: true

    - name: Apply
      ansible.builtin.include_tasks: tasks/apply_node.yml

    - name: Stop if a node failed
      ansible.builtin.fail:
        msg: "{{ inventory_hostname }}: {{ fleet_error }}"
      when: fleet_error | length > 0
      any_errors_fatal: true

    # Ansible removes a node from the run if a task without ignore_unreachable cannot reach it. No rescue handles that.
    - name: Stop if the connection to a node was lost
      ansible.builtin.fail:
        msg: >-
          {{ fleet_removed_hosts | metal.nodenet.compact_hosts }}: the connection was lost. If a guard is armed on the
          node, the node rolls back when the guard expires
      vars:
        fleet_removed_hosts: "{{ ansible_play_hosts_all | difference(ansible_play_hosts) }}"
      run_once: true
      when: fleet_removed_hosts | length > 0
