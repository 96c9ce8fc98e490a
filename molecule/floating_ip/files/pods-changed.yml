---
# The pods of pods.yml without their annotations, and a new one. side_effect.yml names them.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: Pod
    metadata:
      namespace: default
      name: web-1-1
    spec: {nodeName: node-1}
    status: {phase: Running, podIPs: [{ip: 10.244.1.11}, {ip: "fd00:10:244:1::11"}]}
  - apiVersion: v1
    kind: Pod
    metadata:
      namespace: default
      name: web-1-2
    spec: {nodeName: node-1}
    status: {phase: Running, podIPs: [{ip: 10.244.1.12}, {ip: "fd00:10:244:1::12"}]}
  - apiVersion: v1
    kind: Pod
    metadata:
      namespace: default
      name: api-1
    spec: {nodeName: node-1}
    status: {phase: Running, podIPs: [{ip: 10.244.1.13}, {ip: "fd00:10:244:1::13"}]}
  - apiVersion: v1
    kind: Pod
    metadata:
      namespace: default
      name: api-2
    spec: {nodeName: node-2}
    status: {phase: Running, podIPs: [{ip: 10.244.2.13}, {ip: "fd00:10:244:2::13"}]}
  - apiVersion: v1
    kind: Pod
    metadata:
      namespace: default
      name: web-2-1
    spec: {nodeName: node-2}
    status: {phase: Running, podIPs: [{ip: 10.244.2.11}, {ip: "fd00:10:244:2::11"}]}
  - {apiVersion: projectcalico.org/v3, kind: FelixConfiguration, metadata: {name: default},
     spec: {floatingIPs: Enabled}}
