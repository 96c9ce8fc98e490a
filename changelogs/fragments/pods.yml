breaking_changes:
  - >-
    All (can change rules) - Ingress entries also close IPv6 where ``disable_ipv6`` is set, because one interface can
    still have it. Allow your IPv6 clients, and write again. ``node_families: [ipv4]`` leaves IPv6 open.
security_fixes:
  - Modules - A user of a node can no longer pass a namespace off as a pod, and take its floating IP.
bugfixes:
  - Modules - The holder of an announced address tells the router again when another machine stops answering.
  - Modules - With nft 0.9, ``allow`` can have a network that ends at the last address.
  - Modules - Healing restores single deleted or replaced rules in Calico's chains.
