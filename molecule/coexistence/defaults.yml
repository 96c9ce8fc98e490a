---
- name: Write the first rules beside firewalld with its default backend, nftables
  hosts: node-3
  tasks:
    - name: Check that firewalld has its own table
      ansible.builtin.command:
        argv: [nft, list, table, inet, firewalld]
      changed_when: false

    - name: Review
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: plan
        playbook_vars: vars/plan.yml
        playbook_fails: true

    - name: Check that the review names firewalld as the reason against the expectation
      ansible.builtin.assert:
        that: ["'BREAK' in playbook_run.stdout", "'inet firewalld' in playbook_run.stdout"]
        quiet: true

    - name: Write
      ansible.builtin.include_role:
        name: metal.nodenet.node
      vars:
        node_accept: ["expect:pods-to-192.0.2.100:8080"]

- name: Test that firewalld passes Services, and stops pods
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_default_services + checks_default_blocked }}"

- name: Configure firewalld as the manual says, which ends with a reload
  hosts: node-3
  tasks:
    - name: Configure firewalld
      ansible.builtin.include_tasks: tasks/manual.yml
      vars:
        program: firewall-cmd

    - &heal
      name: Repair a flush now, as the timer would
      ansible.builtin.command:
        argv: [python3, /var/lib/nodenet/agent/nodenet.pyz, heal]
      changed_when: true

    - name: Review
      ansible.builtin.include_tasks: ../shared/tasks/run_playbook.yml
      vars:
        playbook: plan
        playbook_vars: vars/plan.yml

    - name: Check that the expectation is met
      ansible.builtin.assert:
        that: "'1 expectation: 1 met' in playbook_run.stdout"
        quiet: true

- name: Test traffic after the reload
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_default_services + checks_default_pods }}"

- name: Restart firewalld
  hosts: node-3
  tasks:
    - name: Restart firewalld, and wait until it has its rules
      ansible.builtin.command:
        argv: [sh, -ec, systemctl restart firewalld; firewall-cmd --state]
      changed_when: true

    - *heal

- name: Test traffic after the restart
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_default_services + checks_default_pods }}"

- name: Replace firewalld by ufw, configured as the manual says
  hosts: node-3
  tasks:
    - name: Stop firewalld, and start ufw
      ansible.builtin.command:
        argv: [sh, -ec, systemctl stop firewalld; ufw --force enable]
      changed_when: true

    - name: Configure ufw
      ansible.builtin.include_tasks: tasks/manual.yml
      vars:
        program: ufw

    - *heal

- name: Test traffic with ufw
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_default_services + checks_default_pods }}"
