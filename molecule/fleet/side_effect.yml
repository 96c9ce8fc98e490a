---
- name: Plan another cluster
  hosts: nodes
  tasks:
    - name: Plan
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: plan
        playbook_vars: vars/changed.yml

    - name: Check that the plan changed no rules
      ansible.builtin.command:
        argv: [rules.py, compare, last]
      changed_when: false

    - name: Check that nodes with the same changes share a line
      ansible.builtin.assert:
        that:
          - playbook_run.stdout is search('Services?.* node-\[1-4\]')
          - "'4 nodes: 4 to change, 0 unchanged' in playbook_run.stdout"
          - report is search('10.244.3.12')
      vars:
        report: "{{ lookup('ansible.builtin.file', nodenet_dir ~ '/plan.md') }}"

- name: Apply node by node, with a probe that fails on node-3
  hosts: nodes
  tasks:
    - name: Apply
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: apply
        playbook_vars: vars/stopped.yml
        playbook_fails: true

    - name: Check that node-3 and node-4 have the old rules
      ansible.builtin.command:
        argv: [rules.py, compare, last]
      changed_when: false
      when: inventory_hostname in ['node-3', 'node-4']

    - name: Check the reported error, and that node-4 was not started
      ansible.builtin.assert:
        that:
          - "'node-3: Run probe (command): fails on node-3' in playbook_run.stdout"
          - "'The node was rolled back' in playbook_run.stdout"
          - batches == ['1 of 4, node-1', '2 of 4, node-2', '3 of 4, node-3']
        fail_msg: "{{ playbook_run.stdout }}"

- name: Test the new state of two nodes and the old state of the others
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_stopped }}"

- name: Apply the same plan to the other nodes
  hosts: nodes
  tasks:
    - name: Apply
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: apply
        playbook_vars: vars/changed.yml

    - name: Check that only the nodes with changes were written, and that one of them was the canary
      ansible.builtin.assert:
        that: batches == ['1 of 2, node-3', '2 of 2, node-4']
        fail_msg: "{{ playbook_run.stdout }}"

- name: Test the new state of all nodes
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed }}"

- name: Detect drift
  hosts: nodes
  tasks:
    - name: Delete a rule on one node
      ansible.builtin.command:
        argv: [iptables, --wait, --table, nat, --delete, KUBE-SERVICES, "1"]
      changed_when: true
      when: inventory_hostname == 'node-2'

    - name: Verify the nodes
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: verify
        playbook_vars: vars/changed.yml
        playbook_fails: true

    - name: Check that the report names the node and the service
      ansible.builtin.assert:
        that:
          - "'Drift on: node-2. Could not be checked: no node' in playbook_run.stdout"
          - playbook_run.stdout is search('ok +[0-9.]+ +node-\[1,3-4\]')
          - playbook_run.stdout is search('differs +[0-9.]+ +node-2\n +missing. [a-z0-9-]+/[a-z0-9-]+')
        fail_msg: "{{ playbook_run.stdout }}"
