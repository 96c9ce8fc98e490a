---
bugfixes:
  - Modules - when a pod gains or loses a source address through a pool, an egress entry or ``outgoing``, its UDP flows
    with another source are deleted, also by healing and rollbacks. Those with an old ``nat_outgoing_address`` no longer
    stay until that address leaves the node. That also holds if a jump moves above the CNI's masquerading, and if a run
    removes an entry after a flush.
  - Modules (can change rules) - a pod whose mapping has ``ports`` no longer sees the floating IP as the source of
    its connections to its own Service or host port.
  - Roles - an address is in effect only if its replies come back. The review and the audit name replies that a second
    link drops, a source address on two nodes, an announcement on a node without its subnet, and an address on ``lo``
    for which its link does not answer. A run that begins one of the first three is a loss.
  - Diagnosis - the effect of an entry is unknown behind tcx programs, and on a node with Cilium or Calico's eBPF
    dataplane.
  - Diagnosis - an audit names the address of a lost announcement, and no longer says that it has no effect on traffic.
