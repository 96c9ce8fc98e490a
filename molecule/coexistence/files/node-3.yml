---
apiVersion: v1
kind: Node
metadata: {name: node-3}
spec: {podCIDRs: [10.244.3.0/24, "fd00:10:244:3::/64"]}
status: {addresses: [{type: InternalIP, address: 172.18.0.13}, {type: InternalIP, address: "fd00:172:18::13"}]}
