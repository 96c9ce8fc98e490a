---
minor_changes:
  - kube_nat_chains - the new option ``feature_gates`` has the feature gates of kube-proxy that change its rules. By
    default they are detected, also in audits of IPVS mode. Last-applied configurations have format 5.
bugfixes:
  - kube_nat_chains, node_audit, explain - with the feature gate ``AllowServiceExternalIPs`` off, external IPs no longer
    get rules, and none are expected. The note ``external-ips-off`` names the Services.
  - kube_nat_chains, node_audit - the rules now follow the feature gates ``LoadBalancerIPMode``,
    ``MultiCIDRServiceAllocator``, ``PreferSameTrafficDistribution``, ``ProxyTerminatingEndpoints``,
    ``ServiceInternalTrafficPolicy``, ``ServiceTrafficDistribution``, ``TopologyAwareHints``, ``AllAlpha`` and
    ``AllBeta``.
