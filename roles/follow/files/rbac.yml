---
# What a node needs to follow the cluster. The token of the service account is in the Secret.
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    kind: ServiceAccount
    metadata:
      name: nodenet-follow
      namespace: kube-system
  - apiVersion: v1
    kind: Secret
    metadata:
      name: nodenet-follow
      namespace: kube-system
      annotations:
        kubernetes.io/service-account.name: nodenet-follow
    type: kubernetes.io/service-account-token
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata:
      name: nodenet-follow
    rules:
      - apiGroups: [""]
        resources: [services, nodes]
        verbs: [list, watch]
      - apiGroups: [discovery.k8s.io]
        resources: [endpointslices]
        verbs: [list, watch]
      # Only for nftables mode. Without it, the rule for unused cluster IPs is not updated.
      - apiGroups: [networking.k8s.io]
        resources: [servicecidrs]
        verbs: [list, watch]
      # Only for the rules of Calico. The ClusterInformation tells which of the two groups Calico uses.
      - apiGroups: [crd.projectcalico.org, projectcalico.org]
        resources: [ippools, bgpconfigurations, clusterinformations]
        verbs: [list, watch]
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata:
      name: nodenet-follow
    roleRef:
      apiGroup: rbac.authorization.k8s.io
      kind: ClusterRole
      name: nodenet-follow
    subjects:
      - kind: ServiceAccount
        name: nodenet-follow
        namespace: kube-system
  # Only for floating IPs and egress entries. Pods can have secrets in their environment variables.
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata:
      name: nodenet-follow-floating-ips
    rules:
      - apiGroups: [""]
        resources: [pods]
        verbs: [list, watch]
      - apiGroups: [projectcalico.org]
        resources: [workloadendpoints]
        verbs: [list, watch]
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRoleBinding
    metadata:
      name: nodenet-follow-floating-ips
    roleRef:
      apiGroup: rbac.authorization.k8s.io
      kind: ClusterRole
      name: nodenet-follow-floating-ips
    subjects:
      - kind: ServiceAccount
        name: nodenet-follow
        namespace: kube-system
