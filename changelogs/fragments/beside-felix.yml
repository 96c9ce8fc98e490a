---
minor_changes:
  - Modules - the ``mappings`` of ``floating_ip`` work beside a running Felix. All their rules are then in the table
    ``nodenet``, which needs ``nft``. The audit compares them, and also Felix's own floating IPs.
breaking_changes:
  - Roles - a review fails if Felix would make its write fail. The message names the setting of Calico to use instead.
  - Modules - beside Felix, ``mappings`` no longer describe the rules in Felix's chains. To compare those, give the Pods
    in ``cluster`` or ``objects``.
