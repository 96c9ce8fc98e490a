---
minor_changes:
  - verify and explain - name the network policy that denies a connection, with direction, pod and the source address
    that it saw. The names come from the rule comments of Calico and kube-router.
  - verify and explain - report policies that cut pods off the cluster's DNS (``dns-denied``, and ``dns-down`` for all
    pods).
  - verify and explain - ask the health port of a running Felix (``felix-unhealthy``), and note advertised service
    ranges without loop prevention (``service-loop``).
bugfixes:
  - verify and explain - drops in Calico's chains that no policy asks for are no longer reported as ``network-policy``.
    The new codes are ``pod-not-programmed``, ``old-calico-chains``, ``set-lacks-pod`` and ``advertised-range``.
  - verify - if both iptables backends have chains of Calico, Felix's process or the chains of the present pods tell
    which are in use. The advice could be to delete those.
  - verify - Calico's IPv6 chains are no longer missed if the node has none and the cluster has no IPv6 pool.
  - service_loop_block - a cluster without a BGPConfiguration no longer gives a warning.
  - kube_nat_chains - no warning about ``nodeport_addresses`` if nftables mode has the node's address by default.
