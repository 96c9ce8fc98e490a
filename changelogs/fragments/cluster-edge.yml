---
minor_changes:
  - verify and explain - tell whether pods reach hosts outside the cluster, and which pool or rule masquerades them. A
    node is ``broken`` if it contradicts ``natOutgoing`` or the other nodes (``masquerade-missing``), or has a pod in no
    IPPool (``pod-outside-pools``).
  - verify and explain - report replies that leave through another interface than their request (``reply-path``), rules
    of the plugin portmap for pods that are gone (``stale-host-port``), and UDP flows that miss a host port.
  - verify and explain - in IPVS mode, a Service that has the address of another node is ``broken``
    (``node-address-bound``). In the other modes, an audit now gives only a note about such an external IP.
bugfixes:
  - verify - these certain outages were notes or warnings, and now make a node ``broken``. The DNS of the cluster has no
    usable endpoint (``dns-down``) or is blocked, a firewall blocks an endpoint on a node (``blocked``), or the node has
    the address of a pod of another node (``address-conflict``).
  - verify and explain - UDP flows to node ports, external IPs and load balancer IPs that were never translated were
    not reported.
