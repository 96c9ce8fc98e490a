---
bugfixes:
  - >-
    Audits, ``collect``, ``explain`` and ``packet_trace`` work on nodes that have native rules of nftables in the tables
    of iptables, as Tailscale and some firewalls write them. A healthy node is ``ok``, and a native rule that drops
    traffic is named. With saved files, the tables that ``iptables-save`` leaves out are read from the listing of nft.
  - >-
    A native rule that ``iptables-save`` prints without its set or range is no longer evaluated with that wrong text,
    and is no longer taken for a jump of kube-proxy.
  - An audit reports that the iptables table with kube-proxy's rules is switched off (``flags dormant``).
minor_changes:
  - The modules and the node agent no longer warn about native rules of nftables in the chains of other programs.
