---
- name: Check the version of ansible-core
  ansible.builtin.import_tasks: ../../node/tasks/check_ansible.yml

- name: Install packages, load the kernel module and set sysctls
  metal.nodenet.prepare_node:
    # With node_rules_follow, the caller runs after_rules.yml when it has written the rules.
    stage: "{{ 'before_rules' if node_rules_follow | default(false) else 'alone' }}"
    install: "{{ prerequisites_install }}"
    packages: "{{ prerequisites_packages }}"
    iptables: "{{ prerequisites_iptables }}"
    nftables: "{{ prerequisites_nftables }}"
    br_netfilter: "{{ prerequisites_br_netfilter }}"
    ip_forward: "{{ prerequisites_ip_forward }}"
    ipv6_forwarding: "{{ prerequisites_ipv6_forwarding }}"
    bridge_nf_call: "{{ prerequisites_bridge_nf_call }}"
    route_localnet: "{{ prerequisites_route_localnet }}"
    layout: "{{ prerequisites_layout }}"
    nodeport_addresses: "{{ prerequisites_nodeport_addresses }}"
    localhost_nodeports: "{{ prerequisites_localhost_nodeports }}"
    sysctl_file: "{{ prerequisites_sysctl_file }}"
    modules_file: "{{ prerequisites_modules_file }}"
  tags: [nodenet, prerequisites]
