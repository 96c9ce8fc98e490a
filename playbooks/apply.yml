---
# Applies the desired state to all nodes: first to one canary node, then to the others in batches.
# A node that is not confirmed rolls back. See docs/runbook.md.
#
#   ansible-playbook -i inventory.yml metal.nodenet.apply -e nodenet_plan=.nodenet/plan.json
#
# Variables: those of plan.yml, and
#
#   the table in docs/playbooks.md
- name: Read the cluster
  hosts: "{{ fleet_hosts }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files:
    - vars/hosts.yml
    - vars/fleet.yml
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: ../roles/node/tasks/check_ansible.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml

    - name: Read the cluster, and compare it with the plan
      nodenet_start:
        source_variable: fleet_source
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
  tasks:
    - name: Compare all nodes with the plan
      when: fleet_snapshot.compares_nodes
      block:
        - name: Compare the node with the plan
          nodenet_compare_nodes:
            cluster: "{{ fleet_snapshot.path | default('') }}"
            judges_losses: "{{ fleet_snapshot.judges_losses }}"
          # The next task stops the run.
          ignore_errors: true  # noqa: ignore-errors

        - name: Stop unless all nodes are as planned
          nodenet_compare_nodes:
            judges_all: true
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
        source_variable: fleet_source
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
