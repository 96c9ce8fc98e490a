---
bugfixes:
  - >-
    In nftables mode, the node agent, ``follow`` and ``kube_nat_chains`` now restore two more things after a reboot or a
    flush. These are the rules that reject node ports on localhost, and the rule that drops traffic to unused cluster
    IPs if the input has no ServiceCIDR objects. Run ``apply`` once, so that each node stores what it needs for that.
  - >-
    cluster inventory plugin - with ansible-core 2.18, the results of ``compose`` and the keys of ``keyed_groups`` keep
    their types. A key such as ``nodenet_node.conditions.Ready`` no longer makes the inventory fail.
