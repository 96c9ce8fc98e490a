---
breaking_changes:
  - >-
    Roles - reviews, previews and writes, also those of the playbooks, refuse a loss by its cause. The loss of an edit
    is refused, and so is a Service that the input lacks, unless the API has listed all Services or the nodes show that
    its endpoints are gone. Other changes of the cluster, repairs and removals are written and reported. A refusal
    prints the ``nodenet_accept`` that lets it through. For the old behaviour, set ``node_refuse: []``. If you have set
    that only to spell out the default, remove it.
removed_features:
  - >-
    Input - the limit for the share of lost Services is gone, because a run now judges each missing Service. Remove
    ``nodenet_max_service_loss_percent``, and the option ``max_service_loss_percent`` of ``cluster_snapshot``, which no
    longer returns ``lost_services``. ``snapshots/last.json`` is not read any more. If your own task gives a snapshot to
    ``kube_nat_chains``, use the role ``kube_nat``, or set ``refuse: [losses]``. The follower keeps its limit.
  - >-
    Input - networks that overlap are always a warning, and a run refuses the losses that they cause. Remove
    ``nodenet_overlaps``, ``nodenet_service_cidrs`` and ``nodenet_node_networks``, and the options ``overlaps``,
    ``service_cidrs`` and ``node_networks`` of ``cluster_snapshot``.
