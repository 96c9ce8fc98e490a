---
breaking_changes:
  - >-
    Roles - An empty or false ``nodenet_refuse`` no longer switches the default gate off, so a template that happens to
    be empty lifts no protection. To refuse nothing, set ``node_refuse: []``.
  - >-
    Roles - A run fails on a node that keeps pools, floating IPs, blocked ranges or egress entries for which the role
    has no variable. Set the list that the message names to ``[]``, or leave the module alone with its switch or a tag.
  - >-
    Modules - A task fails if it would replace all pools, floating IPs, blocked ranges or egress entries that an
    earlier task of the same run has written. Set ``exclusive``, or for ``egress_nat`` ``refuse: []``.
  - >-
    Roles - More edits are losses, and need ``nodenet_accept``. These are an egress entry that takes connections from
    another one, ``keep`` without ``to`` or for connections in use, ``outgoing`` with an address for which nobody
    answers, and a floating IP with the address of another machine.
  - >-
    Change windows - After a successful play with ``include_role``, the rollback undoes nothing without
    ``nodenet_rollback_run``, and prints that command. Use ``roles`` or ``import_role`` to keep the plain rollback.
  - >-
    Change windows - The undo of an edit keeps the node's present endpoints, and leaves the other modules and nodes
    alone. To go back to older objects, too, write their export. A rollback fails if a Service then leads to a pod that
    has ended, and a repeated one writes nothing.
  - >-
    Change windows - ``remove`` is refused while connections use the Services that it ends, and so is a run that closes
    node ports on localhost that are in use. Drain the node, or accept the name that the refusal prints.
minor_changes:
  - >-
    Change windows - The undo of an edit stays valid through runs without edits, and through edits of other modules. A
    node keeps its last five edits of each module, and migrates the files in ``guard`` to one record for each run.
bugfixes:
  - >-
    Roles - An edit that takes a floating IP or an egress entry from its pod is refused also if that pod has restarted.
  - >-
    Roles - A pod on a node that lacks the address of its egress entry no longer keeps that node's Services from being
    written. The run fails afterwards.
  - >-
    Roles - A deleted Service no longer stops a run if another pod has got the address of its endpoint.
  - >-
    Roles (review) - The removal of a floating IP with ``outgoing`` is no longer shown as drift, too.
  - >-
    Modules - Felix's rule for the port of VXLAN no longer makes an entry count as without effect, or
    an announced address as a loss.
  - >-
    Roles - A write still tries the connections of pods to DNS and to the API server if it removes one of Calico's
    modules, or if an expectation names another port of that Service.
