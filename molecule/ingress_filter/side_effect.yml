---
- name: Flush the filter, and then let another client in
  hosts: node-1
  vars:
    ingress_entries:
      - {ports: [30080], allow: [192.0.2.101]}
  tasks:
    - name: Remove the rules of the module, as a firewall can
      ansible.builtin.command:
        argv: [nft, delete table ip nodenet; delete table ip6 nodenet]
      changed_when: true

    - name: Wait for the service nodenet-pods
      ansible.builtin.include_tasks: ../shared/tasks/wait_for_healing.yml

    - name: Check that the module refuses to keep an allowed client out
      metal.nodenet.ingress_filter:
        cluster: "{{ scenario_directory }}/../egress_nat/files/cluster.yml"
        entries: "{{ ingress_entries }}"
        node_name: "{{ inventory_hostname }}"
      register: refused
      failed_when: "'the edit takes the access of' not in refused.msg | default('')"

    - name: Apply
      ansible.builtin.import_tasks: tasks/apply.yml

- name: Test the changed clients
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_changed }}"
