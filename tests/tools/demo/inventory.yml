---
nodes:
  hosts:
    node1:
      calico_nat_floating_ip_mappings: [{external: 198.51.100.11, internal: 10.244.1.11}]
    node2:
      calico_nat_floating_ip_mappings: []
  vars:
    node_cluster: cluster.yml
    node_refuse: [losses]
    node_expect:
      - {from: 10.244.2.11, to: "203.0.113.10:8080", masqueraded: true}
      - {from: pods, to: shop/web}
    node_calico_nat: true
    kube_nat_detect_local: {cidrs: [10.244.0.0/15]}
    calico_nat_masq_pools:
      - {cidr: 10.244.0.0/16, masquerade: true}
      - {cidr: 10.245.0.0/16, masquerade: false}
    calico_nat_service_loop_block_cidrs: []
    nodenet_dir: reports

    # A real node needs none of the following. These are network namespaces, which share the files of this machine.
    ansible_connection: metal.nodenet.netns
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_pipelining: true
    ansible_become: false
    node_name: "{{ inventory_hostname }}"
    node_state_dir: /run/{{ inventory_hostname }}
    node_families: [ipv4]
    node_prerequisites: false
    node_persistence: false
    calico_nat_host_ips: false
