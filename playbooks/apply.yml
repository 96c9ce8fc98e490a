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
  # Ansible would parse vars_files again for each host and task.
  vars:
    fleet_hosts: &hosts "{{ query('nodenet_variable', 'nodenet_hosts')[0] }}"
    <<: &variables
      fleet_playbook: apply
      fleet_source: "{{ query('nodenet_variable', 'fleet_source')[0] }}"
      fleet_dir: "{{ query('nodenet_variable', 'nodenet_dir')[0] }}"
      nodenet_results_dir: nodenet-results
      nodenet_results_only: true
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: ../roles/node/tasks/check_ansible.yml

    - name: Gather facts if a variable uses them
      ansible.builtin.import_tasks: tasks/gather_facts.yml

    - name: Read the cluster, and compare it with the plan
      nodenet_start:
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
  vars:
    <<: *variables
    fleet_hosts: *hosts
  tasks:
    - name: Compare all nodes with the plan
      when: fleet_snapshot.compares_nodes
      block:
        - name: Compare the node with the plan
          nodenet_compare_nodes:
            cluster: "{{ fleet_snapshot.path | default('') }}"
            judges_losses: "{{ fleet_snapshot.judges_losses }}"
          vars:
            nodenet_has_look: true
          # With run_once, Ansible skips the task once, and not for each host.
          run_once: "{{ not fleet_snapshot.compares_nodes }}"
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
  serial: "{{ query('nodenet_variable', 'fleet_batch_sizes')[0] }}"
  vars:
    <<: *variables
    fleet_hosts: "{{ query('nodenet_variable', 'fleet_order')[0] }}"
    # A lost connection fails the task, so that the node is rolled back.
    fleet_applying: true
  tasks:
    - name: Start the batch
      nodenet_start:
        run: "{{ fleet_snapshot }}"
      run_once: true
      any_errors_fatal: true
      register: fleet_snapshot

    # With run_once, Ansible skips the task once, and not for each host.
    - name: Write another canary if the last batch has shown nothing
      ansible.builtin.include_tasks: tasks/next_canary.yml
      when: fleet_snapshot.canary | length > 0
      run_once: "{{ fleet_snapshot.canary | length == 0 }}"

    - name: Apply
      ansible.builtin.import_tasks: tasks/apply_node.yml
      when: inventory_hostname not in fleet_snapshot.written
