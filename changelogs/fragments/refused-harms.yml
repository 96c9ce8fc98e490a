---
breaking_changes:
  - >-
    Roles (review) - a run is refused if its rules would go back to older objects than those of the node's last run. It
    only warned before. Export the cluster again, or accept the name that the refusal prints, as after a restore of
    etcd. ``node_accept: [older-objects]`` gives the old behaviour.
  - >-
    Roles (review) - a run is refused if it begins to let clients in that a rule of the node blocks by their address, in
    ``FORWARD`` or in ``INPUT``. Also drop them in ``PREROUTING`` of the table ``raw``. ``node_accept:
    [blocked-clients]`` gives the old behaviour.
  - >-
    Roles (review) - a run is refused if a Service or a floating IP takes an address and port that is in use. That now
    includes an external IP at which another host answers connections through the node. Accept the Service by its name,
    or set ``node_refuse: []`` for the old behaviour.
  - >-
    Roles - a run is refused if ``bridge-nf-call-iptables`` would cut off the guests of a bridge, now also in
    ``prepare`` and in the role ``prerequisites``. Accept their traffic in ``FORWARD``, or add the name of the bridge to
    ``nodenet_accept``.
