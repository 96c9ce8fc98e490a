---
breaking_changes:
  - >-
    Modules - a null or an empty text that replaces a value of the last run fails before any write, if it would remove or
    change a rule or lift a restriction. This applies to tasks, the roles, ``plan`` and ``apply``. These inputs now fail in
    that case: a null list beside ``node_cluster``, such as ``calico_nat_floating_ip_mappings``; a null list with a suffix;
    null for a limit or another option, such as ``kube_nat_allowed_external_ips``, ``kube_nat_nodeport_addresses``,
    ``node_name`` or ``exclusive``; an empty text for an option, such as ``interface_filter``; an empty item, as in
    ``cidrs: [""]``; null or an empty text in an item or an inline object, such as ``masquerade``, ``natOutgoing``,
    ``loadBalancerSourceRanges`` or ``endpoints``. Write ``[]`` for no entries, or leave the variable or field out. A null
    that the last run had, too, keeps its meaning.
  - >-
    Roles - in the first run after the upgrade or after a reboot, a null list with a suffix stops the removal of any entry
    from its list. Set it to ``[]``. It no longer gets a warning otherwise. On a node without a last-applied configuration,
    a null or an empty text inside an inline entry stops the first run after the upgrade if that changes existing
    entries. Remove that field.
  - >-
    Modules - a range with host bits, such as ``203.0.113.1/24``, is an error in ``cidrs`` and ``bgp_configuration`` of
    ``service_loop_block``. Write the network. The BGPConfiguration in ``cluster`` still behaves as in Felix, and the node
    agent still restores a stored configuration with such a range.
minor_changes:
  - >-
    Roles - the role ``node``, ``plan`` and ``apply`` warn if ``calico_nat_*`` variables have entries while
    ``node_calico_nat`` is not set.
