---
breaking_changes:
  - >-
    Roles (review) - a new blocked range is a loss, and is refused, if it contains a network to which the node has a
    route, or a host whose connections the node forwards. All of a range with cluster IPs counted as unused before. Add
    the range to ``node_accept`` for the old behaviour.
  - >-
    Modules - a task of ``service_loop_block`` refuses such a range, too. ``refuse`` with an empty list gives the old
    behaviour.
bugfixes:
  - >-
    Roles (review) - to block the range of the Services is no loss on a node that has a route for it on its uplink, or
    whose kube-proxy is in IPVS mode.
  - >-
    Modules - the time for the effects of blocked ranges, floating IPs and pools no longer grows with the square of
    their number. The same holds for their review.
