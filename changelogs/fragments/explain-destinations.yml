---
minor_changes:
  - explain - the new variable ``destination`` takes a Service, also a headless one, a pod with a port, or
    ``ADDRESS:PORT[/udp]``. ``service`` is another name for it and takes the same forms. If they differ, the one that is
    given with ``-e`` counts.
  - explain - each Yes names what was not checked, such as the network between the nodes, the listener, or that a load
    balancer address is announced. ``explain_step`` returns this as ``not_checked``.
  - explain - a path whose result is open on one node is followed to the next, so a certain failure there gives No.
bugfixes:
  - explain - answer Unknown instead of Yes if a gateway is only assumed to lead to the node of a pod, if a pod is on no
    known node, if a table of a node cannot be evaluated, or if a path leaves a node whose routes were not saved.
  - explain, packet_trace - do not advise to accept traffic if it is open whether a rule drops it.
  - explain - a masqueraded UDP connection is no longer uncertain because its random source port could be that of
    Calico's VXLAN tunnel.
