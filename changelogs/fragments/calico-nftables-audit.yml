---
minor_changes:
  - verify - Calico's rules are compared on its nftables dataplane too, on live nodes, in saved files and in archives.
    Such a node was ``not compared``, and ``differs`` from saved files.
  - verify - if some rules of a node cannot be compared, all reports give the verdict of each part. ``verify.json`` has
    them as ``parts``.
  - verify - nodes share a line of the table if their messages differ only by their name, a process id or a path.
  - nftables_readiness - the findings ``calico_nested_pools`` and ``calico_interface_filter`` name input on which Felix
    3.32.1 crashes in its nftables dataplane.
  - molecule - the scenarios of the Calico modules run on Calico's nftables dataplane with
    ``NODENET_DATAPLANE=nftables``.
