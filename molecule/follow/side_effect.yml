---
# A pod disappears while the nodes follow the cluster. The program is killed, and the nodes restart. The pod comes back.
- name: Delete a pod
  hosts: node-1
  tasks:
    - name: Delete the pod web-1-1
      ansible.builtin.shell:
        cmd: pkill --full 'packets.py serve web-1-1$' && ip netns delete web-1-1
      changed_when: true

- name: Follow the cluster
  hosts: gateway
  vars_files: [vars/cluster.yml]
  tasks:
    - name: Delete the endpoints of the pod, and test their services one second later
      ansible.builtin.shell:
        cmd: |
          echo "$CLUSTER" >/run/cluster
          sleep 1
          packets.py check
        stdin: "{{ checks_without_pod | to_json }}"
      environment:
        CLUSTER: "{{ cluster_without_pod }}"
      changed_when: true

    - name: Check that no node has a pod for the load balancer
      ansible.builtin.include_tasks: tasks/check_health.yml
      vars:
        health: {node-1: 503, node-2: 503}

- name: Kill the program, and restart the nodes
  hosts: nodes
  tasks:
    - name: Save the rules
      ansible.builtin.command:
        argv: [rules.py, save, last]
      changed_when: false

    - name: Kill the program
      ansible.builtin.command:
        argv: [systemctl, kill, --signal=KILL, nodenet-follow.service]
      changed_when: true

    - name: Check that the rules stay
      ansible.builtin.command:
        argv: [rules.py, compare, last]
      changed_when: false

    - name: Wait until systemd has started the program again
      ansible.builtin.include_tasks: tasks/check_program.yml

    - name: Restart the nodes
      ansible.builtin.include_tasks: ../shared/tasks/restart.yml

    # At first, they have the rules of the configuration that was applied last.
    - name: Wait until the rules are up to date
      ansible.builtin.include_tasks: ../shared/tasks/wait_for_healing.yml

- name: Create the pod again
  hosts: gateway
  vars_files: [vars/cluster.yml]
  tasks:
    - name: Create its endpoints
      ansible.builtin.include_tasks: tasks/change_cluster.yml
      vars:
        objects: "{{ cluster }}"

    - name: Wait for one second
      ansible.builtin.pause:
        seconds: 1

- name: Test all services
  ansible.builtin.import_playbook: verify.yml
