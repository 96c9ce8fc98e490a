---
# Without an entry, the CNI masquerades: 172.18.0.1N. The second addresses of the nodes are 172.18.1.1N.
checks_applied:
  - {name: namespace, from: node-1/api-1,
     to: tcp 192.0.2.100 8080, replies_from: [client], client_addresses: [172.18.1.11]}
  - {name: namespace (UDP), from: node-1/api-1, source_port: 40001,
     to: udp 192.0.2.100 8080, replies_from: [client], client_addresses: [172.18.1.11]}
  - {name: namespace (IPv6), from: node-1/api-1,
     to: "tcp 2001:db8::100 8080", replies_from: [client], client_addresses: ["fd00:172:18:1::11"]}
  - {name: namespace on the other node, from: node-2/api-2,
     to: tcp 192.0.2.100 8080, replies_from: [client], client_addresses: [172.18.1.12]}
  - {name: later entry of the namespace, from: node-1/api-1,
     to: tcp 192.0.2.101 8080, replies_from: [client], client_addresses: [10.244.1.13]}
  - {name: later entry of the namespace (IPv6), from: node-1/api-1,
     to: "udp 2001:db8::101 8080", replies_from: [client], client_addresses: ["fd00:10:244:1::13"]}
  - {name: pod that an entry names before its network, from: node-1/web-1-2,
     to: tcp 192.0.2.101 8080, replies_from: [client], client_addresses: [172.18.1.11]}
  - {name: network that keeps its addresses, from: node-1/web-1-1,
     to: tcp 192.0.2.101 8080, replies_from: [client], client_addresses: [10.244.1.11]}
  - {name: destination without an entry, from: node-1/web-1-2,
     to: tcp 192.0.2.100 8080, replies_from: [client], client_addresses: [172.18.0.11]}
  - {name: family without an entry, from: node-1/web-1-1,
     to: "tcp 2001:db8::101 8080", replies_from: [client], client_addresses: ["fd00:172:18::11"]}
  - {name: other node is not outside, from: node-1/api-1,
     to: tcp 172.18.0.12 8080, replies_from: [node-2], client_addresses: [172.18.0.11]}
  - {name: Service with an endpoint outside, from: node-1/api-1,
     to: tcp 10.96.0.90 80, replies_from: [client], client_addresses: [172.18.0.11]}

checks_changed:
  - {name: Service with an endpoint outside, from: node-1/web-1-1,
     to: tcp 10.96.0.90 80, replies_from: [client], client_addresses: [172.18.0.11]}
  - {name: new namespace, from: node-1/web-1-1,
     to: tcp 192.0.2.100 8080, replies_from: [client], client_addresses: [172.18.1.11]}
  - {name: new namespace on the other node, from: node-2/web-2-1,
     to: udp 192.0.2.101 8080, replies_from: [client], client_addresses: [172.18.1.12]}
  - {name: pod of the other node, from: node-1/web-1-1,
     to: tcp 10.244.2.11 8080, replies_from: [web-2-1], client_addresses: [10.244.1.11]}
  - {name: other node, from: node-1/web-1-1,
     to: tcp 172.18.0.12 8080, replies_from: [node-2], client_addresses: [172.18.0.11]}
  - {name: old namespace, from: node-1/api-1,
     to: tcp 192.0.2.100 8080, replies_from: [client], client_addresses: [172.18.0.11]}
  - {name: existing UDP flow of the old namespace, from: node-1/api-1, source_port: 40001,
     to: udp 192.0.2.100 8080, replies_from: [client], client_addresses: [172.18.0.11]}
  - {name: old namespace (IPv6), from: node-1/api-1,
     to: "tcp 2001:db8::100 8080", replies_from: [client], client_addresses: ["fd00:172:18::11"]}

checks_removed:
  - {name: namespace, from: node-1/web-1-1,
     to: tcp 192.0.2.100 8080, replies_from: [client], client_addresses: [172.18.0.11]}
  - {name: namespace on the other node, from: node-2/web-2-1,
     to: tcp 192.0.2.101 8080, replies_from: [client], client_addresses: [172.18.0.12]}
