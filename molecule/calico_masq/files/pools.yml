---
# Pools for both families. Pods of node-1 are masqueraded, pods of node-2 are not. The second address of the client is
# in a disabled pool. One pool lies inside another, which a set of nftables cannot hold.
apiVersion: v1
kind: List
items:
  - {apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: masqueraded},
     spec: {cidr: 10.244.1.0/24, natOutgoing: true}}
  - {apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: masqueraded-v6},
     spec: {cidr: "fd00:10:244:1::/64", natOutgoing: true}}
  - {apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: nested},
     spec: {cidr: 10.244.1.64/26, natOutgoing: true}}
  - {apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: plain},
     spec: {cidr: 10.244.2.0/24, natOutgoing: false}}
  - {apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: plain-v6},
     spec: {cidr: "fd00:10:244:2::/64", natOutgoing: false}}
  - {apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: disabled},
     spec: {cidr: 192.0.2.101/32, natOutgoing: true, disabled: true}}
  - {apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: disabled-v6},
     spec: {cidr: "2001:db8::101/128", natOutgoing: true, disabled: true}}
