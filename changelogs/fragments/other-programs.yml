---
breaking_changes:
  - >-
    Diagnosis (verify) - a node is broken if a foreign rule keeps its pods from reaching themselves through a Service,
    such as an ``ACCEPT`` above the jump to ``KUBE-POSTROUTING``. The audit and ``explain`` name that rule. To accept
    it, add ``unmasqueraded`` to ``nodenet_ignore``.
bugfixes:
  - >-
    Change windows - beside kube-router and k3s, a rollback or a removal reads the table filter again after five
    seconds. Their syncs could bring a blocked range back.
  - >-
    Diagnosis (verify) - an old export excuses stale rules only in the address family in which kube-proxy has applied a
    later change, and only if no other node shows that the export is still right.
  - >-
    Diagnosis (verify) - a kube-proxy that is just applying its first change after a quiet minute no longer counts as
    stuck.
  - >-
    Diagnosis - the fix for the host port of a sidecar is to declare it on an ordinary container. To delete the pod did
    not help.
  - >-
    Modules - the warnings and the manual no longer advise options that stop the agents of Antrea and kind, or that k3s
    lacks. They say that flannel leaves its old rules, and how often Cilium and kube-router move their jumps.
  - >-
    Modules - an entry that depends on the order of two nat chains with the same priority, as beside flannel with
    ``EnableNFTables``, gets the warning ``without-effect`` and a cure. Its effect was reported as unknown.
  - >-
    Roles - at boot, the rules are also restored before ``k3s-node.service``.
