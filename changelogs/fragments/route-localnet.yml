---
security_fixes:
  - >-
    Roles - ``net.ipv4.conf.all.route_localnet`` stayed on after ``remove``, ``state=absent``, a rollback or a switch to
    nftables, and ``prepare`` and each boot set it before its rule existed. Other hosts could then reach the node's
    ``127.0.0.1``. It is now switched on after the DROP in ``KUBE-FIREWALL``, and off before that goes. Run the role
    ``node`` or ``prepare`` once on each node, also after a ``remove`` of an earlier release. That closes an open node,
    and deletes the line from ``prerequisites_sysctl_file``.
breaking_changes:
  - >-
    Roles - ``route_localnet`` is set only if node ports on localhost are set or detected. Otherwise the first run
    switches off the value of an earlier release. If clients use node ports at ``127.0.0.1``, as for a local registry,
    set ``kube_nat_localhost_nodeports=true`` before the upgrade.
  - >-
    Roles - ``prerequisites_route_localnet=always`` sets the sysctl only while the service rules need and protect it. If
    another program needs it, set it in a file of your own in ``/etc/sysctl.d``, which the collection respects.
  - >-
    Roles - IPv6 forwarding is switched on only in a cluster with IPv6. A run that cannot tell leaves it as it is, and
    no run switches it off. ``prerequisites_ipv6_forwarding=true`` gives the old behaviour.
minor_changes:
  - >-
    Diagnosis (verify) - the finding ``open-loopback`` names a node that has ``route_localnet`` without its rule.
