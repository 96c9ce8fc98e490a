---
breaking_changes:
  - >-
    Roles (node_expect) - a write of a role or of ``apply`` now opens real connections by default: those of
    ``node_expect``, and from the pods of each changing node those to the cluster's DNS and to ``default/kubernetes``.
    It is rolled back if one has worked before and no longer does. ``rollback`` tries ``node_expect``, too. To send
    nothing, set ``node_probe_expectations`` to false, in the review as in the write.
minor_changes:
  - >-
    Roles (node_expect) - a destination that no client of a batch has reached delays the later batches by less than a
    second each.
  - >-
    Diagnosis - a Service in ``kube-system`` whose name ends with ``coredns``, as in RKE2, counts as the cluster's DNS
    also without the label ``k8s-app``.
