---
# Demonstrates the collection on this machine. It plans, applies, updates and removes the service rules of a simulated
# node, and tests them with real connections. It also causes an outage, and ends with the report in which the audit of
# verify.yml explains it. Needs root.
#
#   ansible-playbook -i demo_inventory.yml metal.nodenet.demo
#
# The demo creates network namespaces named nodenet-demo-* and the directory /run/nodenet-demo, and removes them at the
# end, even after a failure. It changes nothing else on the machine. With nodenet_dir, it writes verify.html there.
- name: Manage the service rules of one node
  hosts: "{{ groups | metal.nodenet.node_hosts('nodenet-demo-node') }}"
  strategy: linear
  gather_facts: false
  vars_files:
    - vars/demo.yml
  module_defaults:
    metal.nodenet.kube_nat_chains:
      cluster: cluster.yml
      node_name: node-1
      state_dir: /run/nodenet-demo
      detect_local: "{{ demo_detect_local }}"
  tasks:
    - name: Check the version of ansible-core
      ansible.builtin.import_tasks: tasks/check_ansible.yml

    - name: Demo
      block:
        - name: Create a node with four pods and rules of other programs, and an external client
          ansible.builtin.command:
            argv: ["{{ ansible_playbook_python }}", "{{ playbook_dir }}/files/demo_network.py", up]
          delegate_to: localhost
          vars:
            ansible_connection: local
          changed_when: true

        # ---- initial state ----

        - name: Read the initial rules
          ansible.builtin.import_tasks: tasks/read_rules.yml

        - name: Save the initial rules
          ansible.builtin.set_fact:
            demo_initial_rules: "{{ demo_rules }}"

        - name: Check that no service is reachable yet
          ansible.builtin.include_tasks: tasks/send_requests.yml
          vars:
            demo_checks: "{{ demo_checks_unreachable }}"

        # ---- plan ----

        - name: Plan - show what would change
          metal.nodenet.kube_nat_chains:
          check_mode: true
          diff: true
          register: demo_planned

        - name: Read the rules after the plan
          ansible.builtin.import_tasks: tasks/read_rules.yml

        - name: Check that the plan changed no rules
          ansible.builtin.assert:
            that:
              - demo_planned is changed
              - demo_planned.diff | length > 0
              - demo_rules == demo_initial_rules
            success_msg: The plan lists changes. The rules are the same as before.

        # ---- apply ----

        - name: Apply - write the rules
          metal.nodenet.kube_nat_chains:
          diff: false
          register: demo_applied

        - name: Check that the changes match the plan
          ansible.builtin.assert:
            that:
              - demo_applied is changed
              - demo_applied.plan == demo_planned.plan
            success_msg: The changes match the plan.

        - name: Check that all services are reachable
          ansible.builtin.include_tasks: tasks/send_requests.yml
          vars:
            demo_checks: "{{ demo_checks_applied }}"

        - name: Apply the same configuration again
          metal.nodenet.kube_nat_chains:
          register: demo_repeated

        - name: Check that the second run changed nothing
          ansible.builtin.assert:
            that: demo_repeated is not changed
            success_msg: No changes.

        # ---- update ----

        - name: Update - apply the cluster after a pod was deleted
          metal.nodenet.kube_nat_chains:
            cluster: cluster-scaled.yml
          diff: true
          register: demo_scaled

        - name: Check that the deleted pod receives no connections
          ansible.builtin.include_tasks: tasks/send_requests.yml
          vars:
            demo_checks: "{{ demo_checks_scaled }}"

        # ---- outage ----

        - name: Cause an outage, and find its cause
          ansible.builtin.import_tasks: tasks/demo_outage.yml

        # ---- remove ----

        - name: Remove all rules of the collection
          metal.nodenet.kube_nat_chains:
            state: absent
          diff: false
          register: demo_removed

        - name: Read the rules after the removal
          ansible.builtin.import_tasks: tasks/read_rules.yml

        - name: Check that only the initial rules are left
          ansible.builtin.assert:
            that:
              - demo_scaled is changed
              - demo_removed is changed
              - demo_rules == demo_initial_rules
            success_msg: The rules are the same as before the demo.

        - name: Check that no service is reachable any more
          ansible.builtin.include_tasks: tasks/send_requests.yml
          vars:
            demo_checks: "{{ demo_checks_unreachable }}"

        - name: Summary
          ansible.builtin.debug:
            msg:
              - "Applied:        {{ demo_applied.plan.chains.added }} chains, {{ demo_applied.plan.rules.added }} rules,
                as planned"
              - "Tested:         {{ demo_checks_applied | length }} service addresses, IPv4 and IPv6"
              - "Applied again:  no changes"
              - "Pod deleted:    {{ demo_scaled.plan.chains.removed }} chains removed,
                {{ demo_scaled.plan.chains.changed }} changed"
              - "Removed:        the rules are the same as before the demo"
              - "Outage:         a firewall rule dropped traffic to pods. The report of verify follows"
      always:
        - name: Remove the network namespaces
          ansible.builtin.command:
            argv: ["{{ ansible_playbook_python }}", "{{ playbook_dir }}/files/demo_network.py", down]
          delegate_to: localhost
          vars:
            ansible_connection: local
          changed_when: true
