---
breaking_changes:
  - >-
    Roles and playbooks - reviews, previews and writes refuse a loss by its cause. The loss of an edit is refused, and
    so is a Service that the input lacks, unless the API has listed all Services or the nodes show that its endpoints
    are gone. Other changes of the cluster, repairs and removals are written and reported. A refusal prints the
    ``nodenet_accept`` that lets it through. For the old behaviour, set ``node_refuse: []``. If you have set that only
    to spell out the default, remove it.
