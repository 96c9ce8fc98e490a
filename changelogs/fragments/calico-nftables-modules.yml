---
major_changes:
  - calico_masq, floating_ip, service_loop_block, calico_host_ips - the modules work on Calico's nftables dataplane,
    from Calico 3.29 on. The option ``dataplane`` has the new value ``nftables``, and is detected from the node. A
    switch writes the new rules before it removes the old ones, and ``state=absent`` removes them from both dataplanes.
minor_changes:
  - calico_masq, floating_ip, service_loop_block, calico_host_ips - a node without Felix follows ``nftablesMode`` of the
    FelixConfiguration if it is ``Enabled`` or ``Disabled``. Set ``dataplane=iptables`` to keep it on iptables.
  - calico_masq, floating_ip, service_loop_block, calico_host_ips - the option ``kube_proxy_mode`` tells the detection
    which mode kube-proxy gets in the same play.
  - calico_masq - in nftables, nested pools, overlapping hosts and an interface filter such as ``eth+`` are written in
    an equivalent form.
