---
breaking_changes:
  - >-
    All (can change rules) - If neither the node nor the ConfigMap shows ``detect_local``, it follows from the IP pools
    or the podCIDRs in which the endpoints lie. Pods then reach load balancers with the policy ``Local``, and other
    clients of cluster IPs are masqueraded. A node to which an earlier release has written rules without it gets the new
    value in its next run, and ``verify`` reports the difference until then. Rules that kube-proxy has written stay as
    they are. For the old rules, set ``kube_nat_detect_local: {cidrs: []}``.
  - >-
    Roles - A new node takes the options of kube-proxy, such as ``nodeport_addresses``, ``masquerade_all`` and ``mode``,
    from the other nodes if the export lacks the ConfigMap. It had the defaults, which open node ports on all addresses.
    For that, a run reads some other nodes of the inventory, also beyond ``--limit``. If they disagree, the new node
    fails. Set the option, such as ``kube_nat_nodeport_addresses: []``, to get its default.
