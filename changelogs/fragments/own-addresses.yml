---
minor_changes:
  - Modules - a mapping of ``floating_ip`` has the keys ``announce``, ``outgoing`` and ``ports``. The pod's node then
    answers ARP or neighbour discovery for the address, the pod leaves with it, and only these ports are open.
  - Roles - ``node_egress`` gives the connections of a network, a pod or a namespace their own source address, with the
    new module ``egress_nat``. It also works beside Felix.
