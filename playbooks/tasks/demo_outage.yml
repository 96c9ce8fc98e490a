---
# Breaks the services of the demo's node with a rule of another program, audits it as verify.yml does, and repairs it.
- name: Outage - a firewall script drops traffic to pods. The rules of the services are still right
  ansible.builtin.command:
    argv: "{{ ['iptables', '-w', '-I'] + demo_bad_rule }}"
  changed_when: true

- name: Check that a pod no longer reaches a service
  ansible.builtin.include_tasks: send_requests.yml
  vars:
    demo_checks: "{{ demo_checks_outage }}"

- name: Verify - audit the node
  metal.nodenet.node_audit:
    modules:
      kube_nat_chains:
        cluster: cluster-scaled.yml
        node_name: node-1
        state_dir: /run/nodenet-demo
        detect_local: "{{ demo_detect_local }}"
  vars:
    nodenet_results_dir: nodenet-results
  register: demo_audit

- name: Verify - report, at the end of the output
  metal.nodenet.plan_report:
    results_dir: nodenet-results
    hosts: "{{ ansible_play_hosts_all }}"
    audit: true
    dest: "{{ omit if nodenet_dir | default(none) is none else query('nodenet_variable', 'nodenet_dir')[0] }}"

- name: Check that the audit names the rule
  ansible.builtin.assert:
    that:
      - demo_audit.verdict == 'broken'
      - demo_audit.modules.kube_nat_chains is not changed
      - demo_audit.findings | selectattr('evidence', 'search', 'hardening') | length > 0
    success_msg: The node is broken, and the audit names the rule.

- name: Delete the rule
  ansible.builtin.command:
    argv: "{{ ['iptables', '-w', '-D'] + demo_bad_rule }}"
  changed_when: true
