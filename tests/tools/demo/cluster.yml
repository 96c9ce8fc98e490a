---
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Node
    metadata: {name: node1}
    spec: {podCIDRs: [10.244.1.0/24]}
  - apiVersion: v1
    kind: Node
    metadata: {name: node2}
    spec: {podCIDRs: [10.244.2.0/24]}
  - apiVersion: v1
    kind: Service
    metadata: {namespace: shop, name: web}
    spec:
      clusterIP: 10.96.0.80
      ports: [{name: http, protocol: TCP, port: 80}]
  - apiVersion: discovery.k8s.io/v1
    kind: EndpointSlice
    metadata:
      namespace: shop
      name: web-1
      labels: {kubernetes.io/service-name: web}
    addressType: IPv4
    ports: [{name: http, protocol: TCP, port: 8080}]
    endpoints: [{addresses: [10.244.1.11]}]
