---
bugfixes:
  - >-
    node role, ``prepare`` and ``apply`` - with ``kube_nat_mode: nftables``, they no longer set the sysctl
    ``net.ipv4.conf.all.route_localnet``. That mode does not need it, and has no rule that keeps other hosts away from
    the node's loopback addresses. A node that already has the sysctl keeps it: remove its line from
    ``/etc/sysctl.d/90-nodenet.conf``, and set it to 0.
