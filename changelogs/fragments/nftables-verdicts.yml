---
minor_changes:
  - >-
    kube_nat_chains - in nftables mode, the rule for unused cluster IPs has the networks of the ServiceCIDR objects, if
    the input has any. A table that an earlier release of the collection has created gets this rule in the next run.
  - >-
    follow role - nodes in nftables mode watch ServiceCIDR objects. Apply ``rbac.yml`` again to allow that. Until then,
    they update all other rules.
bugfixes:
  - >-
    kube_nat_chains - kube-proxy 1.33.0 to 1.33.5 in nftables mode no longer differs, nor do the chains that it leaves
    after an upgrade in place. These releases are detected as the new ``layout`` ``1.33.0-5``.
  - >-
    kube_nat_chains - a table with ``flags dormant`` differs. A run and the healer switch it on, and a rollback restores
    the flag.
  - >-
    kube_nat_chains, packet_trace - ``counter`` and ``log`` in kube-proxy's nftables table have no effect on traffic.
