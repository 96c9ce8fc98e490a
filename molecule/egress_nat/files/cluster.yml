---
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Node
    metadata: {name: node-1}
    spec: {podCIDRs: [10.244.1.0/24, "fd00:10:244:1::/64"]}
    status:
      addresses: [{type: InternalIP, address: 172.18.0.11}, {type: InternalIP, address: "fd00:172:18::11"}]
  - apiVersion: v1
    kind: Node
    metadata: {name: node-2}
    spec: {podCIDRs: [10.244.2.0/24, "fd00:10:244:2::/64"]}
    status:
      addresses: [{type: InternalIP, address: 172.18.0.12}, {type: InternalIP, address: "fd00:172:18::12"}]
  - apiVersion: v1
    kind: Pod
    metadata: {namespace: billing, name: api-1}
    spec: {nodeName: node-1}
    status: {phase: Running, podIPs: [{ip: 10.244.1.13}, {ip: "fd00:10:244:1::13"}]}
  - apiVersion: v1
    kind: Pod
    metadata: {namespace: billing, name: api-2}
    spec: {nodeName: node-2}
    status: {phase: Running, podIPs: [{ip: 10.244.2.13}, {ip: "fd00:10:244:2::13"}]}
  - apiVersion: v1
    kind: Pod
    metadata: {namespace: shop, name: web-1-1}
    spec: {nodeName: node-1}
    status: {phase: Running, podIPs: [{ip: 10.244.1.11}, {ip: "fd00:10:244:1::11"}]}
  - apiVersion: v1
    kind: Pod
    metadata: {namespace: shop, name: web-1-2}
    spec: {nodeName: node-1}
    status: {phase: Running, podIPs: [{ip: 10.244.1.12}, {ip: "fd00:10:244:1::12"}]}
  - apiVersion: v1
    kind: Pod
    metadata: {namespace: shop, name: web-2-1}
    spec: {nodeName: node-2}
    status: {phase: Running, podIPs: [{ip: 10.244.2.11}, {ip: "fd00:10:244:2::11"}]}
