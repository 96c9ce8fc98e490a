---
bugfixes:
  - >-
    After Calico's migration to the definitions of ``projectcalico.org/v3``, the collection reads these objects, and no
    longer the outdated ones of ``crd.projectcalico.org/v1``. Audits and ``follow`` notice a migration while they watch.
    Of cluster files with both groups, the one that Calico reads is used.
  - A left-over APIService of Calico gives a warning, and no longer stops the read of the cluster with the status 503.
  - >-
    verify, explain - a route whose gateway is an address of the node, as Cilium writes it, counts as a direct route.
    It no longer gives the warning ``pod-route``.
minor_changes:
  - >-
    verify - the new finding ``dns-cache`` reports a node-local DNS cache that does not listen, or that a firewall keeps
    from the pods.
  - verify - ``pod-not-programmed`` also covers the chains that Felix has for kube-proxy's IPVS mode.
  - >-
    The service account of ``follow`` may read Calico's ClusterInformation, which tells the API group that Calico uses.
    With the earlier rights, ``follow`` chooses the group by the IPPools, and logs a warning if both groups have some.
