---
- name: Prepare the containers
  ansible.builtin.import_playbook: ../shared/prepare.yml

- name: Write the rules of a CNI and of kube-proxy
  hosts: nodes
  tasks:
    - name: Masquerade the connections that leave the networks of the pods
      ansible.builtin.command:
        argv: ["{{ item.tool }}", -t, nat, -A, POSTROUTING, -s, "{{ item.pods }}", "!", -d, "{{ item.pods }}",
               -j, MASQUERADE]
      loop:
        - {tool: iptables, pods: 10.244.0.0/16}
        - {tool: ip6tables, pods: "fd00:10:244::/48"}
      changed_when: true

    # Its endpoint is outside the cluster, so only the exemptions for Services keep an egress entry from matching.
    - name: Add a Service that leads to the client
      metal.nodenet.kube_nat_chains:
        services:
          - metadata: {namespace: default, name: partner}
            spec: {clusterIP: 10.96.0.90, ports: [{name: main, port: 80, targetPort: 8080}]}
        endpoint_slices:
          - metadata: {namespace: default, name: partner, labels: {kubernetes.io/service-name: partner}}
            addressType: IPv4
            ports: [{name: main, port: 8080}]
            endpoints: [{addresses: [192.0.2.100]}]
        node_name: "{{ inventory_hostname }}"
        detect_local: {mode: cluster_cidr, cidrs: [10.244.0.0/16, "fd00:10:244::/48"]}
        backend: "{{ netfilter_backend }}"

    - name: Save the initial rules
      ansible.builtin.include_tasks: ../shared/tasks/save_rules.yml
