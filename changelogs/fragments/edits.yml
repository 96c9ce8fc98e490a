---
breaking_changes:
  - >-
    Roles - An empty or false ``nodenet_refuse`` no longer switches the default gate off, so a template that happens to
    be empty lifts no protection. To refuse nothing, set ``node_refuse: []``.
  - >-
    Roles - A run fails on a node that keeps pools, floating IPs, blocked ranges or egress entries for which the role
    has no variable. Set the list that the message names to ``[]``, or leave the module alone with its switch or a tag.
  - >-
    calico_masq, floating_ip, service_loop_block, egress_nat - A task fails if it would replace all entries that an
    earlier task of the same run has written. Set ``exclusive``, or for ``egress_nat`` ``refuse: []``.
bugfixes:
  - >-
    Roles - A write still tries the connections of pods to DNS and to the API server if it removes one of Calico's
    modules, or if an expectation names another port of that Service.
