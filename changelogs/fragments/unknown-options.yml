---
bugfixes:
  - Modules (kube_nat_chains) - an option that no task sets no longer returns to its default after a switch of the
    mode, a rollback, a flush or a renumbering, or on a node without an address in the configured networks of one
    family. That could open node ports on all addresses.
  - Modules (kube_nat_chains) - a default, or an address that was read from the rules, no longer overrules
    kube-proxy's ConfigMap in later runs. This includes the values that older releases have stored.
breaking_changes:
  - Modules (kube_nat_chains) - a run fails before it writes, also in check mode, if the rules limit node ports, no
    source tells the networks, and the node has lost the last such address of a family or the rules have none. Set
    ``nodeport_addresses``, or add the ConfigMap ``kube-system/kube-proxy`` to the cluster. An audit and a preview
    only warn.
  - Modules (kube_nat_chains) - a task that only sets another ``mode`` keeps the options that the rules of the old
    mode show. To get the defaults, set them. On a node that no run has written, this includes the single node port
    address of nftables mode.
  - Modules (kube_nat_chains) - a node that has taken an option from kube-proxy's ConfigMap, or has had the default,
    now follows a later value in the ConfigMap. The exception is an empty ``nodePortAddresses`` in iptables mode,
    which gives a warning. To open all addresses, set ``nodeport_addresses`` to ``[]``.
  - Modules (kube_nat_chains) - if you remove an option from a task and the cluster has no ConfigMap, the node returns
    to the value that it has detected before, and only otherwise to the default. After a run of an older release
    without ``remember``, the value of that run stays. Set the option once to change it.
  - Modules (kube_nat_chains) - without ``remember``, a node keeps its mode, its detected options and its feature
    gates after a flush, until it reboots. The source in ``detected`` is then ``earlier run``. ``state=absent``
    forgets them.
