---
minor_changes:
  - Reviews - A warning says which source address hosts outside the cluster will see, and who uses them. A first pool
    that covers the nodes' network gets one, too.
  - Reviews - The use of a blocked range names its busiest destinations.
bugfixes:
  - node_expect - An input that takes a Service from its running pod is a ``BREAK``, unless an EndpointSlice says that
    no pod is ready. So is an entry that fails for more addresses.
  - node_expect - An export without Nodes lifts no ``BREAK``, and an entry that a later play lacks is unknown.
  - node_expect - Results are right for NodeLocal DNSCache, a port that a cluster IP lacks, ``nodeport_addresses``,
    and bridges without hairpin mode or netfilter.
  - Reviews - The use of a loss counts the clients in a blocked range, and is unknown for untracked packets.
  - Reviews - An endpoint that another program's nftables table drops is a loss. No NAT address is promised if an
    earlier rule masquerades.
