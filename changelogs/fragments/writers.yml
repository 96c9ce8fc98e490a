---
minor_changes:
  - >-
    Last-applied configurations now have format 4, and cached results format 3. Older files still work. In nftables
    mode, run ``kube_nat_chains`` or ``apply`` once, so that the node stores what it needs to restore all rules.
bugfixes:
  - >-
    In nftables mode, the node agent, ``follow`` and ``kube_nat_chains`` now restore two more things after a reboot or a
    flush. These are the rules that reject node ports on localhost, and the rule that drops traffic to unused cluster
    IPs if the input has no ServiceCIDR objects.
