---
breaking_changes:
  - >-
    Roles - with ``node_kube_nat: false``, a node on which kube-proxy runs forgets the Services that an earlier run has
    stored, and says so. Healing wrote their old endpoints whenever kube-proxy was down. To leave out the Services for
    one run and keep them stored, use ``--skip-tags kube_nat``.
minor_changes:
  - >-
    Change windows - with ``node_kube_nat: false``, a pin holds while each node makes the planned changes and has no
    other losses, whatever else changes in the cluster. ``plan.json`` has format 12. Older plans pin all objects.
  - >-
    Input - if no host manages Services, ``nodenet_max_service_loss_percent`` applies only if it is set.
bugfixes:
  - >-
    Modules - a newer export that gives Calico's modules the same rules is no change, and arms no guard.
  - >-
    Modules - ``calico_masq`` accepts an empty list of pools on a node that has none.
  - >-
    Roles - a Calico module that has neither input nor rules is left out. It failed after the earlier modules had
    written. A module that lacks its input or its pools now stops the role before its first write.
