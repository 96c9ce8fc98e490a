---
# Only node-1 has the filter. Its ports 30080 to 30089 lead to web-1-1, so a server waits behind each closed port.
checks_applied:
  - {name: allowed client, from: client, source: 192.0.2.100, to: tcp 172.18.0.11 30080, replies_from: [web-1-1]}
  - {name: allowed client (UDP), from: client, source: 192.0.2.100, to: udp 172.18.0.11 30080, replies_from: [web-1-1]}
  - {name: allowed client (IPv6), from: client, source: "2001:db8::100",
     to: "tcp fd00:172:18::11 30080", replies_from: [web-1-1]}
  - {name: client of a later entry, from: client, source: 192.0.2.101, to: tcp 172.18.0.11 30080, dropped: true}
  - {name: client of a later entry (UDP), from: client, source: 192.0.2.101, to: udp 172.18.0.11 30080, dropped: true}
  - {name: other client (IPv6), from: client, source: "2001:db8::101", to: "udp fd00:172:18::11 30080", dropped: true}
  - {name: second address of the node, from: client, source: 192.0.2.101, to: tcp 172.18.1.11 30080, dropped: true}
  - {name: family that allow lacks, from: client, source: "2001:db8::100",
     to: "tcp fd00:172:18::11 30081", dropped: true}
  - {name: client of a range, from: client, source: 192.0.2.101, to: tcp 172.18.0.11 30085, replies_from: [web-1-1]}
  - {name: end of a range, from: client, source: 192.0.2.100, to: tcp 172.18.0.11 30085, dropped: true}
  - {name: port after a range, from: client, source: 192.0.2.100, to: tcp 172.18.0.11 30086, replies_from: [web-1-1]}
  - {name: server of the node, from: client, source: 192.0.2.100, to: tcp 172.18.0.11 8080, replies_from: [node-1]}
  - {name: other client of that server, from: client, source: 192.0.2.101, to: tcp 172.18.0.11 8080, dropped: true}
  - {name: protocol without an entry, from: client, source: 192.0.2.101,
     to: udp 172.18.0.11 8080, replies_from: [node-1]}
  - {name: same port of a pod, from: client, source: 192.0.2.101, to: tcp 10.244.1.12 8080, replies_from: [web-1-2]}
  - {name: address of an entry, from: client, source: 192.0.2.100, to: tcp 203.0.113.15 30089, dropped: true}
  - {name: address beside it, from: client, source: 192.0.2.100, to: tcp 203.0.113.16 30089, replies_from: [web-1-1]}
  - {name: pod, from: node-1/api-1, to: tcp 203.0.113.15 30089, replies_from: [web-1-1]}
  - {name: pod of the other node (IPv6), from: node-2/api-2, to: "tcp fd00:172:18::11 30081", replies_from: [web-1-1]}
  - {name: other node, from: node-2, to: udp 172.18.0.11 30085, replies_from: [web-1-1]}
  - {name: node itself, from: node-1, to: tcp 127.0.0.1 8080, replies_from: [node-1]}

checks_changed:
  - {name: new client, from: client, source: 192.0.2.101, to: tcp 172.18.0.11 30080, replies_from: [web-1-1]}
  - {name: old client, from: client, source: 192.0.2.100, to: tcp 172.18.0.11 30080, dropped: true}
  - {name: removed entry, from: client, source: 192.0.2.100, to: tcp 203.0.113.15 30089, replies_from: [web-1-1]}

checks_removed:
  - {name: old client, from: client, source: 192.0.2.100, to: tcp 172.18.0.11 30080, replies_from: [web-1-1]}
  - {name: other client (IPv6), from: client, source: "2001:db8::101",
     to: "tcp fd00:172:18::11 30080", replies_from: [web-1-1]}
