---
minor_changes:
  - >-
    kube_nat_chains, calico_masq, floating_ip, service_loop_block - warnings name probable mistakes in inline data and
    in cluster files that were written by hand, and suggest a correction. Examples are misspelled keys, an EndpointSlice
    that matches no Service or port, and an address of the node as a floating IP.
  - kube_nat_chains - the documentation lists the fields of inline Services and EndpointSlices, and has an example.
  - >-
    cluster_snapshot - with the API as the source, Pods are read if floating IPs are enabled, unless ``kinds`` is set.
    This needs the verb ``list`` for the resource ``pods``. The new option ``floating_ips`` reads them in any case.
  - >-
    cluster_snapshot - snapshots have format 3, which records the kinds that were read and have no objects. Older
    snapshots and plans stay valid.
bugfixes:
  - >-
    floating_ip - input without Pods no longer removes all floating IPs. The module refuses, unless the new option
    ``allow_empty`` is set. A node without floating IPs is not refused.
  - >-
    service_loop_block, calico_masq, floating_ip - input without BGPConfiguration, Nodes, IPPools or FelixConfiguration
    no longer removes or resets the rules that come from them. The modules refuse, unless ``allow_empty`` is set.
  - >-
    verify, collect - a module whose kinds of objects were not read is ``not compared``. explain no longer takes missing
    EndpointSlices for a Service without endpoints.
  - >-
    verify, collect, nftables_readiness - lost Services, an empty cluster and overlapping networks are notes
    (``suspicious-input``) instead of errors. These playbooks no longer change the Services that the next plan or apply
    is compared with. ``cluster_snapshot`` has the option ``audit`` for this.
