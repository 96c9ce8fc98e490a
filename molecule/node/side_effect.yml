---
# A complete change: verify, plan and apply another cluster, heal after a flush and a reboot, and roll back.
- name: Apply another cluster
  hosts: nodes
  tasks:
    - name: Verify the nodes
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: verify

    - name: Plan
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: plan
        playbook_vars: vars/changed.yml

    - name: Check that the plan changed no rules
      ansible.builtin.command:
        argv: [rules.py, compare, last]
      changed_when: false

    - name: Save the old rules for the rollback
      ansible.builtin.command:
        argv: [rules.py, save, old]
      changed_when: false

    - name: Apply the plan
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: apply
        playbook_vars: vars/changed.yml

    - name: Check that rules of other programs did not change
      ansible.builtin.command:
        argv: [rules.py, foreign, initial]
      changed_when: false

    - name: Save the new rules for the next steps
      ansible.builtin.command:
        argv: [rules.py, save, last]
      changed_when: false

    - name: Verify the nodes
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: verify
        playbook_vars: vars/changed.yml

- name: Test the other cluster
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed + checks_changed_floating + checks_outgoing + checks_loops }}"

- name: Heal
  hosts: nodes
  tasks:
    - name: Flush the table nat and all sets
      ansible.builtin.shell:
        cmd: iptables -t nat -F && iptables -t nat -X && ipset flush
      changed_when: true

    - name: Wait for healing
      ansible.builtin.include_tasks: ../shared/tasks/wait_for_healing.yml

    - name: Restart the nodes
      ansible.builtin.include_tasks: ../shared/tasks/restart.yml

    - name: Wait for healing
      ansible.builtin.include_tasks: ../shared/tasks/wait_for_healing.yml

- name: Roll back
  hosts: nodes
  tasks:
    - name: Roll back
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: rollback
        playbook_fails: true

    # The restart has replaced all pods, so the old endpoints belong to others.
    - name: Check that the rollback names the endpoints
      ansible.builtin.assert:
        that: "'default/web leads to 10.244.1.11, which another pod has now' in playbook_run.stdout.split() | join(' ')"
        quiet: true

    - name: Check that the old rules and sets are restored
      ansible.builtin.command:
        argv: [rules.py, compare, old]
      changed_when: false

- name: Test the first cluster
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_all }}"
