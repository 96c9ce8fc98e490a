---
- name: Prepare the containers
  ansible.builtin.import_playbook: ../shared/prepare.yml

- name: Prepare the firewalls
  hosts: nodes:!node-3
  tasks:
    - name: Start firewalld on node-1 and ufw on node-2
      ansible.builtin.include_tasks: "tasks/{{ {'1': 'firewalld', '2': 'ufw'}[node_number | string] }}.yml"

    - name: Load the sets and the nftables table of the hand-written firewall
      ansible.builtin.command:
        argv: "{{ item.argv }}"
        stdin: "{{ lookup('ansible.builtin.file', item.file) }}"
      loop:
        - {argv: [ipset, restore], file: firewall.sets}
        - {argv: [nft, -f, /dev/stdin], file: firewall.nft}
      changed_when: true

    - name: Load the rules of Docker and of the hand-written firewall
      ansible.builtin.include_tasks: tasks/load_firewall.yml

    - name: Save the initial rules
      ansible.builtin.include_tasks: ../shared/tasks/save_rules.yml

    - name: Install the node agent
      metal.nodenet.node_agent:

- name: Test the firewalls before anything is applied
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_firewalls + checks_removed }}"
