---
web: [web-1-1, web-2-1]
node_1: [172.18.0.11]

# The firewalls must always work like this.
checks_firewalls:
  - {name: port that firewalld allows, from: client, source: 192.0.2.100,
     to: tcp 172.18.0.11 8080, times: 5, replies_from: [node-1]}
  - {name: port that firewalld rejects, from: client, source: 192.0.2.100, to: udp 172.18.0.11 8080, rejected: true}
  - {name: port that ufw allows, from: client, source: 192.0.2.100,
     to: tcp 172.18.0.12 8080, times: 5, replies_from: [node-2]}
  - {name: port that ufw drops, from: client, source: 192.0.2.100, to: udp 172.18.0.12 8080, no_reply: true}
  - {name: pod, from: client, source: 192.0.2.100, to: tcp 10.244.1.11 8080, times: 5, replies_from: [web-1-1]}
  - {name: blocked client, from: client, source: 192.0.2.101, to: tcp 10.244.1.11 8080, dropped: true}
  - {name: blocked client (IPv6), from: client, source: "2001:db8::101",
     to: "tcp fd00:10:244:1::11 8080", dropped: true}
  - {name: port that the hand-written firewall redirects, from: client, source: 192.0.2.100,
     to: tcp 172.18.1.12 7777, times: 5, replies_from: [node-2]}

checks_applied:
  - {name: cluster IP, from: client, source: 192.0.2.100,
     to: tcp 10.96.0.80 80, times: 40, replies_from: "{{ web }}", client_addresses: "{{ node_1 }}"}
  - {name: cluster IP (IPv6), from: client, source: "2001:db8::100",
     to: "tcp fd00:10:96::80 80", times: 40, replies_from: "{{ web }}", client_addresses: ["fd00:172:18::11"]}
  - {name: cluster IP (UDP), from: node-2/web-2-1,
     to: udp 10.96.0.53 53, times: 5, replies_from: [api-1], client_addresses: [10.244.2.11]}
  - {name: node port behind firewalld, from: client, source: 192.0.2.100,
     to: tcp 172.18.0.11 30080, times: 40, replies_from: "{{ web }}", client_addresses: "{{ node_1 }}"}
  - {name: node port behind ufw (UDP), from: client, source: 192.0.2.100,
     to: udp 172.18.0.12 30053, times: 5, replies_from: [api-1], client_addresses: [172.18.0.12]}
  - {name: load-balancer IP, from: client, source: 192.0.2.100,
     to: tcp 203.0.113.80 80, times: 40, replies_from: "{{ web }}", client_addresses: "{{ node_1 }}"}
  - {name: node port for a blocked client, from: client, source: 192.0.2.101, to: tcp 172.18.0.11 30080, dropped: true}
  - {name: floating IP, from: client, source: 192.0.2.100,
     to: tcp 198.51.100.12 8080, times: 5, replies_from: [web-1-2], client_addresses: [192.0.2.100]}
  - {name: floating IP (IPv6), from: client, source: "2001:db8::100",
     to: "tcp 2001:db8:5::12 8080", times: 5, replies_from: [web-1-2], client_addresses: ["2001:db8::100"]}
  - {name: destination outside of the cluster, from: node-1/api-1,
     to: tcp 192.0.2.100 8080, times: 5, replies_from: [client], client_addresses: "{{ node_1 }}"}
  - {name: unused service address, from: node-1/api-1, to: tcp 10.96.0.66 80, dropped: true}

checks_changed:
  - {name: service after a pod was removed, from: client, source: 192.0.2.100,
     to: tcp 10.96.0.80 80, times: 20, replies_from: [web-2-1], client_addresses: "{{ node_1 }}"}
  - {name: service after a pod was removed (IPv6), from: client, source: "2001:db8::100",
     to: "tcp fd00:10:96::80 80", times: 20, replies_from: [web-2-1], client_addresses: ["fd00:172:18::11"]}
  - {name: deleted service, from: node-2/web-2-1, to: udp 10.96.0.53 53, dropped: true}
  - {name: moved floating IP, from: client, source: 192.0.2.100,
     to: tcp 198.51.100.12 8080, times: 5, replies_from: [api-1], client_addresses: [192.0.2.100]}
  - {name: destination outside of the cluster, from: node-1/api-1,
     to: tcp 192.0.2.100 8080, times: 5, replies_from: [client], client_addresses: [10.244.1.13]}

checks_removed:
  - {name: cluster IP, from: client, source: 192.0.2.100, to: tcp 10.96.0.80 80, no_reply: true}
  - {name: node port, from: client, source: 192.0.2.100, to: tcp 172.18.0.11 30080, rejected: true}
  - {name: floating IP, from: client, source: 192.0.2.100, to: tcp 198.51.100.12 8080, no_reply: true}

checks_flushed:
  - {name: cluster IP at the node with firewalld, from: client, source: 192.0.2.100, to: tcp 10.96.0.80 80,
     no_reply: true}
  - {name: node port behind ufw, from: client, source: 192.0.2.100,
     to: tcp 172.18.0.12 30080, times: 5, replies_from: [web-2-1]}

# With node-3, whose firewalls have their default settings.
checks_default_services:
  - {name: node port, from: client, source: 192.0.2.100,
     to: tcp 172.18.0.13 30080, times: 40, replies_from: "{{ web }}", client_addresses: [172.18.0.13]}
  - {name: node port (IPv6), from: client, source: "2001:db8::100",
     to: "tcp fd00:172:18::13 30080", times: 40, replies_from: "{{ web }}", client_addresses: ["fd00:172:18::13"]}
  - {name: cluster IP, from: node-3/api-3, to: tcp 10.96.0.80 80,
     times: 40, replies_from: "{{ web }}", client_addresses: [10.244.3.13]}

checks_default_blocked:
  - {name: destination outside of the cluster, from: node-3/api-3, to: tcp 192.0.2.100 8080, rejected: true}

checks_default_pods:
  - {name: destination outside of the cluster, from: node-3/api-3,
     to: tcp 192.0.2.100 8080, times: 5, replies_from: [client], client_addresses: [172.18.0.13]}
  - {name: destination outside of the cluster (IPv6), from: node-3/api-3,
     to: "tcp 2001:db8::100 8080", times: 5, replies_from: [client], client_addresses: ["fd00:172:18::13"]}
  - {name: pod of another node, from: node-2/web-2-1, to: tcp 10.244.3.13 8080, times: 5, replies_from: [api-3]}
