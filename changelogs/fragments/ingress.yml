---
major_changes:
  - Modules - the new module ``ingress_filter``, and ``node_ingress`` of the role ``node``, let only some clients
    connect to node ports, host ports, floating IPs and other ports of a node. See docs/ingress.md.
