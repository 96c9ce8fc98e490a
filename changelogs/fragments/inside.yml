---
minor_changes:
  - Modules - egress entries and ``outgoing`` find the networks of pods on the node, in the rules of Felix, kube-proxy
    and the CNI. Without Nodes in the input, the hosts of the play are the nodes.
breaking_changes:
  - All (can change rules) - egress entries and ``outgoing`` no longer translate multicast, broadcast, and connections
    to the networks of pods that a node shows. They now translate those to a disabled IPPool without pods. Review and
    write once. If a pod lies outside all known networks, the run fails, also for an entry with ``to``. Add that
    network, or such a pool, to ``node_pod_networks``.
bugfixes:
  - Diagnosis - an audit that reads IPPools or Nodes which the write did not have no longer reports drift of egress
    entries and ``outgoing``, unless pods are affected.
