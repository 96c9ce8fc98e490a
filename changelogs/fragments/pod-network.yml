---
minor_changes:
  - >-
    verify, explain - check the network between the pods of different nodes: routes in both families, tunnel devices,
    neighbours, FDB entries, VNI, port and MAC address, the address that the CNI has chosen for a node, links that are
    down, hairpin mode and MTUs. The certain outage of a single other node makes a node ``broken``.
  - >-
    verify, merge_reports - compare the nodes with each other, also across slices. ``verify.json`` now has version 2,
    with the new key ``summaries``. Files of version 1 can still be merged.
bugfixes:
  - >-
    verify, explain - trace the outer packets of a tunnel with their true addresses and interface. Before, the
    addresses of the Nodes were assumed, which is wrong for a tunnel in a second network.
