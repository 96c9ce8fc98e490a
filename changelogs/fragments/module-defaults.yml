---
breaking_changes:
  - >-
    Modules - a task without ``refuse`` fails before it writes, also in check mode, if it would take the address and
    port of Ansible's connection, or block the pods. ``refuse`` with an empty list gives the old behaviour.
  - >-
    Modules - in a loop, also in one around ``include_tasks`` or ``include_role``, ``floating_ip``, ``calico_masq`` and
    ``service_loop_block`` keep the entries that the task does not name. Set ``exclusive`` to ``true`` for the old
    behaviour.
  - >-
    Modules - ``kube_nat_chains`` and ``calico_host_ips`` fail if their list comes from the item of a loop, because each
    item would remove the others. Put all entries into one task. ``refuse`` with an empty list gives the old behaviour.
  - >-
    Modules - a task without ``remember`` updates or removes the configuration that the node has stored for its module,
    so that healing, a reboot and the follower no longer undo it. It fails if it would change only one of two stored
    ``families``. To stop storing a module, use ``node_agent`` with the state ``forgotten``.
  - >-
    Modules - the option ``strict`` of ``service_loop_block`` and the variable ``calico_nat_service_loop_block_strict``
    are removed. Delete them. A range that blocks pods is refused by default.
