---
bugfixes:
  - >-
    prerequisites role, node role, ``prepare`` and ``apply`` - a node keeps the IPv6 routes that its kernel has from
    router advertisements. Before they switch on IPv6 forwarding, they set ``accept_ra=2`` on the interfaces with such
    routes, now and at boot. They refuse a node on which ifupdown would undo that. If a node has already lost its
    route, set ``accept_ra=2`` on that interface, wait for the route, and run ``prepare``.
  - >-
    prerequisites role, node role, ``prepare`` and ``apply`` - they no longer set ``route_localnet`` if the node's
    service rules have no node ports on localhost, also if the mode or that option is only detected. On a node without
    service rules, ``prepare`` and the prerequisites role still decide by the variables. Nothing switches it off.
  - >-
    follow role and ``apply`` - they warn that the service of the role ``follow`` ignores ``nodenet_select``.
  - >-
    ``rollback`` and commit_guard - they warn if kube-proxy or Felix now manages the rules that they restore. A rollback
    by the guard is unchanged.
