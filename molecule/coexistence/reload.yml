---
- name: Reload the firewalls
  hosts: nodes:!node-3
  tasks:
    - name: Reload firewalld, which flushes all tables
      ansible.builtin.command:
        argv: [firewall-cmd, --reload]
      when: inventory_hostname == 'node-1'
      changed_when: true

    - name: Load the flushed rules of Docker and of the hand-written firewall
      ansible.builtin.include_tasks: tasks/load_firewall.yml
      when: inventory_hostname == 'node-1'

    - name: Reload ufw
      ansible.builtin.command:
        argv: [ufw, reload]
      when: inventory_hostname == 'node-2'
      changed_when: true

    - name: Check that our rules were flushed on node-1 only
      ansible.builtin.command:
        argv: [rules.py, compare, last]
      changed_when: false
      failed_when: compared.rc != (1 if inventory_hostname == 'node-1' else 0)
      register: compared

- name: Check that services are unreachable through node-1
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_flushed }}"

- name: Heal
  hosts: nodes:!node-3
  tasks:
    - name: Run the node agent
      ansible.builtin.command:
        argv: [python3, /var/lib/nodenet/agent/nodenet.pyz, heal]
      changed_when: true

    - name: Check that all rules are restored
      ansible.builtin.command:
        argv: [rules.py, compare, last]
      changed_when: false

- name: Test traffic after healing
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed + checks_firewalls }}"
