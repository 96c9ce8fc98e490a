breaking_changes:
  - >-
    All (can change rules) - If neither the node nor the ConfigMap shows ``detect_local``, it follows from the IP pools or
    the podCIDRs in which the endpoints lie. Pods then reach load balancers with the policy ``Local``, and other clients
    of cluster IPs are masqueraded. A node to which an earlier release has written rules without it gets the new value in
    its next run, and ``verify`` reports the difference until then. Rules that kube-proxy has written stay as they are.
    For the old rules, set ``kube_nat_detect_local: {cidrs: []}``.
