---
# More objects for molecule/kube_nat/files/cluster.yml: those of Calico, and what only real clusters have.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Node
    metadata: {name: control-1}
    status:
      addresses: [{type: InternalIP, address: 172.18.0.10}]
  # Its endpoints have the addresses of nodes, with and without a container.
  - apiVersion: v1
    kind: Service
    metadata: {namespace: default, name: kubernetes}
    spec: {clusterIP: 10.96.0.1, ports: [{name: https, protocol: TCP, port: 443}]}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {namespace: default, name: kubernetes, labels: {kubernetes.io/service-name: kubernetes}}
    addressType: IPv4
    ports: [{name: https, protocol: TCP, port: 6443}]
    endpoints: [{addresses: [172.18.0.10]}, {addresses: [172.18.0.11]}]
  # The external IP is the address of a node. All endpoints on node-1 are terminating.
  - apiVersion: v1
    kind: Service
    metadata: {namespace: shop, name: cart}
    spec:
      type: NodePort
      clusterIP: 10.96.1.1
      externalIPs: [172.18.0.12]
      externalTrafficPolicy: Local
      ports:
        - {name: http, protocol: TCP, port: 80, nodePort: 31080}
        - {name: quic, protocol: UDP, port: 443, nodePort: 31443}
        - {name: signal, protocol: SCTP, port: 3868, nodePort: 31868}
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata: {namespace: shop, name: cart-1, labels: {kubernetes.io/service-name: cart}}
    addressType: IPv4
    ports: [{name: http, protocol: TCP, port: 3000}, {name: quic, protocol: UDP, port: 3443}]
    endpoints:
      - {addresses: [10.244.1.20], nodeName: node-1, conditions: {ready: false, serving: true, terminating: true}}
      - {addresses: [10.244.2.20], nodeName: node-2, conditions: {ready: true}}
      - {addresses: [10.244.2.21], nodeName: node-2, conditions: {ready: false, serving: false}}
      - {addresses: [10.244.0.20], nodeName: control-1, conditions: {ready: true}}
  # It has no endpoints, and its address is not in a blocked range.
  - apiVersion: v1
    kind: Service
    metadata: {namespace: shop, name: log}
    spec: {clusterIP: 10.97.0.1, ports: [{protocol: UDP, port: 514}]}
  - apiVersion: v1
    kind: Service
    metadata: {namespace: shop, name: headless}
    spec: {clusterIP: None, ports: [{protocol: TCP, port: 80}]}
  - {apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: pods},
     spec: {cidr: 10.244.0.0/16, natOutgoing: true}}
  - {apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: routed}, spec: {cidr: 10.245.0.0/16}}
  - {apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: pods-v6},
     spec: {cidr: "fd00:10:244::/48", natOutgoing: true}}
  - apiVersion: crd.projectcalico.org/v1
    kind: BGPConfiguration
    metadata: {name: default}
    spec:
      serviceClusterIPs: [{cidr: 10.96.0.0/16}, {cidr: "fd00:10:96::/112"}]
  - {apiVersion: crd.projectcalico.org/v1, kind: FelixConfiguration, metadata: {name: default},
     spec: {floatingIPs: Enabled}}
  - apiVersion: v1
    kind: Pod
    metadata:
      namespace: default
      name: api-1
      annotations: {cni.projectcalico.org/floatingIPs: '["198.51.100.10", "2001:db8:5::10"]'}
    spec: {nodeName: node-1}
    status: {phase: Running, podIPs: [{ip: 10.244.1.13}, {ip: "fd00:10:244:1::13"}]}
