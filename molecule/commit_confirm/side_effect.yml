---
- name: Apply with a probe that fails
  hosts: nodes
  tasks:
    - name: Apply
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: apply
        playbook_vars: vars/probe_fails.yml
        playbook_fails: true

    - name: Check that the error names the probe and the rollback
      ansible.builtin.assert:
        that:
          - "'closed port' in playbook_run.stdout"
          - "'The node was rolled back' in playbook_run.stdout"
        fail_msg: "{{ playbook_run.stdout }}"

    - name: Check the rollback
      ansible.builtin.include_tasks: tasks/check_rolled_back.yml

- name: Start a second run while the guard of another run is armed
  hosts: nodes
  tasks:
    - name: Arm a guard, and do not confirm it
      metal.nodenet.commit_guard:
        state: armed
        run_id: first
        timeout: 900

    - name: Check that another run cannot arm a guard
      metal.nodenet.commit_guard:
        state: armed
        run_id: second
      register: second
      failed_when: second is not failed or 'run first' not in second.msg

    - name: Check that another run cannot write
      metal.nodenet.kube_nat_chains:
        state: absent
      register: second
      failed_when: second is not failed or 'run first' not in second.msg

    - name: End the first run
      metal.nodenet.commit_guard:
        state: rolled_back
        run_id: first

    - name: Check the rollback
      ansible.builtin.include_tasks: tasks/check_rolled_back.yml

- name: Reload systemd while a guard is armed
  hosts: node-1
  tasks:
    - name: Reload until the guard expires
      ansible.builtin.include_tasks: tasks/reload_under_guard.yml

- name: Kill the controller after the rules are written
  hosts: nodes
  tasks:
    - name: Apply
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: apply
        playbook_vars: vars/killed.yml
        playbook_fails: true

    - name: Check that the nodes have new rules
      ansible.builtin.command:
        argv: [rules.py, compare, last]
      register: compared
      changed_when: false
      failed_when: compared.rc != 1

    - name: Read the run id of the guards
      ansible.builtin.command:
        argv: [python3, /var/lib/nodenet/agent/nodenet.pyz, status]
      register: armed
      changed_when: false

- name: Restart a node while its guard is armed
  hosts: node-2
  tasks:
    - name: Restart the node
      ansible.builtin.include_tasks: ../shared/tasks/restart.yml

    - name: Check the rollback
      ansible.builtin.include_tasks: tasks/check_rolled_back.yml

    - name: Check that the old rules were restored before the kubelet started
      ansible.builtin.command:
        argv: [cmp, /var/lib/nodenet-rules/last, /var/lib/kubelet-rules]
      changed_when: false

- name: Leave a node unconfirmed
  hosts: node-1
  tasks:
    - name: Wait until the guard expires
      ansible.builtin.include_tasks: tasks/wait_for_rollback.yml
      vars:
        run: "{{ (armed.stdout | from_json).guard.run_id }}"

- name: Test the old state
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_services + checks_outgoing }}"

- name: Apply with a probe that succeeds
  hosts: nodes
  tasks:
    - name: Apply
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: apply
        playbook_vars: vars/good.yml

- name: Test the new state
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed }}"

- name: Roll back a confirmed run
  hosts: nodes
  tasks:
    - name: Roll back
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: rollback
        playbook_fails: true

    # The restart has replaced the pods of node-2, so its old endpoints belong to others.
    - name: Check that the rollback names the node with dead endpoints
      ansible.builtin.assert:
        that: "'Services have dead endpoints on node-2.' in playbook_run.stdout"
        fail_msg: "{{ playbook_run.stdout }}"

    - name: Check the rollback
      ansible.builtin.include_tasks: tasks/check_rolled_back.yml
