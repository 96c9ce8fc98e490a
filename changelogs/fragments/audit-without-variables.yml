---
minor_changes:
  - Diagnosis (audit) - modules that no variable describes are compared with the node's last-applied configuration, so an
    inventory needs only hosts.
breaking_changes:
  - Diagnosis (audit) - ``verify`` fails if the pod of a floating IP stays on no node, or on two. If a pod may be absent,
    add the code ``floating-ip-without-pod`` to ``nodenet_ignore``.
bugfixes:
  - Diagnosis (audit) - the replies to an announced egress address are no longer doubted. A blocked range that keeps pods
    from a floating IP is also named if they have Felix's rule against VXLAN, or a network policy.
