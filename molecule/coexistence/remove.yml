---
- name: Remove
  hosts: nodes:!node-3
  module_defaults:
    group/metal.nodenet.nodenet:
      state: absent
      backend: "{{ netfilter_backend }}"
      remember: true
  tasks:
    - name: Remove service rules
      metal.nodenet.kube_nat_chains:

    - name: Remove masquerading
      metal.nodenet.calico_masq:

    - name: Remove floating IPs
      metal.nodenet.floating_ip:

    - name: Remove the block of unused service addresses
      metal.nodenet.service_loop_block:

    - name: Remove the set of the node's own addresses
      metal.nodenet.calico_host_ips:

    - name: Remove the node agent
      metal.nodenet.node_agent:
        state: absent

    - name: Check the rules
      ansible.builtin.include_tasks: ../shared/tasks/check_rules_removed.yml

- name: Check that no service is reachable and the firewalls work
  ansible.builtin.import_playbook: ../shared/test_traffic.yml
  vars:
    checks: "{{ checks_removed + checks_firewalls }}"
