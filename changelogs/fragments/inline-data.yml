breaking_changes:
  - Roles - Modules with inline data, such as ``calico_nat_masq_pools`` or ``kube_nat_services``, now take version,
    dataplane, node name and configuration from the export. That can change rules, so review the first run. It names
    the source of each new value, such as ``(from FelixConfiguration default)``. To keep an old value, set its
    variable.
  - Roles - With ``kube_nat_services`` and no ``kube_nat_endpoint_slices``, Services get the endpoints of the export.
    Set ``kube_nat_endpoint_slices`` to ``[]`` for none.
  - Roles - If you have followed the recipe "Add a pool", replace the two networks in ``kube_nat_detect_local`` by one
    that covers both.
minor_changes:
  - Modules - A task can have ``cluster`` together with inline data, which replaces only its own objects.
bugfixes:
  - Roles - With inline data and an export of an older Calico, two modules no longer rewrite each other's jump in each
    run.
  - Modules - A warning names the networks in ``detect_local`` that have no effect, because only the first of a family
    counts.
  - Input - A file for kubeadm gives its ``podSubnet`` as the cluster CIDR.
  - Modules - The warning about saved nftables rules says that the host may start without its firewall.
