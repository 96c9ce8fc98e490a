---
minor_changes:
  - >-
    Roles - the units at boot also precede k3s, RKE2, k0s and MicroK8s, and all units start through ``/usr/bin/env``.
    The first run rewrites the units, and restarts ``nodenet-follow``.
bugfixes:
  - >-
    General - with enforcing SELinux, the guard, the restore at boot and healing could not use iptables, ipset or nft.
    After a reboot, the node had no rules.
  - >-
    Modules - a tool that succeeds without its output is an error. It counted as an empty rule set, so the rollback of
    a first write could report success and leave the rules.
  - >-
    Change windows - a rollback reads a large table of nftables mode back before it reports success. On a followed
    node, it also verifies the rules of a module that had ``verify: false``.
  - >-
    Roles - installing packages no longer lets ``needrestart`` restart other services.
