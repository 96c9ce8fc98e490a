---
container_init: true
uplink_address: "172.18.0.1{{ node_number }}"
uplink_address_v6: "fd00:172:18::1{{ node_number }}"
# The pods of node N: web-N-1, web-N-2 and api-N.
pods:
  - {name: "web-{{ node_number }}-1", number: 11}
  - {name: "web-{{ node_number }}-2", number: 12}
  - {name: "api-{{ node_number }}", number: 13}

network:
  links:
    - {name: eth0, to: gateway, port: "node-{{ node_number }}", bridge: lan}
  addresses:
    eth0:
      - "{{ uplink_address }}/24"
      - "172.18.1.1{{ node_number }}/24"
      - "{{ uplink_address_v6 }}/64"
      # preferred_lft 0: the node never uses this address as a source address.
      - "fd00:172:18:1::1{{ node_number }}/64 preferred_lft 0"
  routes: "{{ default_routes + pod_routes + pod_routes_v6 }}"
  sysctls: "{{ node_sysctls }}"
  pods: "{{ pods }}"
  pod_networks: ["10.244.{{ node_number }}.", "fd00:10:244:{{ node_number }}::"]

node_sysctls:
  net/ipv4/ip_forward: 1
  net/ipv6/conf/all/forwarding: 1
  net/ipv4/conf/all/send_redirects: 0
  net/ipv4/conf/default/send_redirects: 0
  net/ipv4/conf/eth0/send_redirects: 0
  # Send an ICMP error for each refused connection instead of one per second.
  net/ipv4/icmp_ratelimit: 0
  net/ipv6/icmp/ratelimit: 0
default_routes: [default via 172.18.0.1, "default via fd00:172:18::1"]
other_nodes: "{{ groups['nodes'] | difference([inventory_hostname]) | map('extract', hostvars, 'node_number') }}"
pod_routes: >-
  {{ other_nodes | map('regex_replace', '^(.*)$', '10.244.\1.0/24 via 172.18.0.1\1') }}
pod_routes_v6: >-
  {{ other_nodes | map('regex_replace', '^(.*)$', 'fd00:10:244:\1::/64 via fd00:172:18::1\1') }}

# ---- variables of the roles and playbooks ----
nodenet_dir: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}/nodenet"
nodenet_cluster_file: "{{ shared_directory }}/files/cluster.yml"
node_name: "{{ inventory_hostname }}"
node_backend: "{{ netfilter_backend }}"
node_calico_nat: true
kube_nat_detect_local:
  mode: cluster_cidr
  cidrs: [10.244.0.0/16, "fd00:10:244::/48"]
persistence_heal_interval: 2
# The healer runs every 2 seconds here, and each module waits for it. On a busy machine, that takes minutes.
nodenet_commit_confirm_timeout: 900

# True if the saved review of a check, or the saved result of a write, says that this node changes.
roles_changed: >-
  {{ (saved_report.groups | selectattr('hosts', 'contains', inventory_hostname) | first).changed if ansible_check_mode
     else saved_report.hosts[inventory_hostname].result == 'changed' }}
saved_report: >-
  {{ lookup('ansible.builtin.file', nodenet_dir ~ ('/review.json' if ansible_check_mode else '/result.json'))
     | from_json }}
