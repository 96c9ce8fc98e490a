---
major_changes:
  - >-
    The diagnosis has one model of the pod network. It checks BGP sessions (``bgp-down``), the peers and allowed IPs of
    WireGuard (``allowed-ips``), and the gateway of pods (``pod-gateway``).
  - >-
    With ``nodenet_connect``, ``explain`` and ``verify`` follow real packets to the place where they are lost. For a
    client outside the cluster, ``explain`` has the variable ``nodenet_watch``.
minor_changes:
  - An audit warns about a Node that is not ready, and about one whose kube-proxy or CNI agent is gone.
  - With ``nodenet_connect``, ``verify`` also connects to a cluster IP, from a pod and from the node itself.
  - >-
    Audits and ``explain`` read Calico's BGPPeers. Allow the verb ``list`` for ``bgppeers``, or a note says that they
    were not checked.
  - Cluster snapshots have format 6, ``verify.json`` has 3, and collected nodes have 4. Older ones are still read.
bugfixes:
  - >-
    ``explain`` says Yes only if the state of the nodes shows each step. It says Unknown for missing files, for eBPF
    dataplanes, for links of other kinds, and for a gateway that is not known to reach the pods. Real connections
    decide in these cases.
  - A table that could not be read no longer gives a No.
  - The pod network is diagnosed also if kube-proxy's rules are not compared.
  - A check that crashes fails the audit, with the code ``check-failed``.
  - A routing table for other packets no longer hides a missing route or tunnel.
  - >-
    These are no longer alarms: a VLAN with a smaller MTU than its parent, a tunnel that a mark routes into a trusted
    link, and Kube-OVN beside old annotations of flannel.
  - With ``nodenet_connect``, ``explain`` no longer takes a rule against large pings for an outage.
