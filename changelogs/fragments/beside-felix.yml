---
minor_changes:
  - Modules - the ``mappings`` of ``floating_ip`` work beside a running Felix. All their rules are then in the table
    ``nodenet``, which needs ``nft``. The audit compares them, and also Felix's own floating IPs.
breaking_changes:
  - Input - the keys ``ports`` of a mapping and ``to`` of an egress entry are refused without a value, because that
    opened everything. So are multicast addresses, and the network and broadcast addresses of the node's subnets.
  - Roles - a review fails if Felix would make its write fail. The message names the setting of Calico to use instead.
  - Modules - beside Felix, ``mappings`` no longer describe the rules in Felix's chains. To compare those, give the Pods
    in ``cluster`` or ``objects``.
bugfixes:
  - Modules (can change rules) - a pod with several floating IPs with ``ports`` has one rule for connections to itself,
    and not one for each address. Only the first had an effect, and the others made reviews slow.
