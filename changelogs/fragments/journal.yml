---
breaking_changes:
  - Change windows - After a refusal, or a batch that is not confirmed, no later play or role of the same command writes,
    also if the play has rescued or ignored the failure. To try again, start a new command.
  - Change windows - No node of a batch of ``apply`` is written or confirmed if another one has failed. Before, that held
    only with ``node_probe_expectations``. Leave out a node that is down with ``--limit``.
  - Roles - A batch that is not confirmed ends the play for all hosts, so their handlers do not run. Put ``flush_handlers``
    before the role. If you remove ``serial``, a drain in ``pre_tasks`` covers all nodes at once.
minor_changes:
  - Change windows - ``result.md`` and ``result.json`` are saved when a run begins and with each batch, so a cancelled job
    leaves true ones. ``rollback`` and ``remove`` replace them. ``result.json`` has format 2.
  - Change windows - The result gives the reason for each node, and names the handlers that have not run.
  - Change windows - If no connection has worked on the canary before its write, the next node is written alone, too.
  - Roles (review) - The review warns if ``nodenet_serial`` writes all nodes at once.
  - Roles - With ``node_probe_expectations``, a run that sets sysctls without a guard warns about that.
bugfixes:
  - Change windows - A floating IP could end on no node if its new node failed.
  - Change windows - A node that was interrupted during its write was reported as not reached.
  - Change windows - A stale pin is reported as refused, in the role as in ``apply``.
  - Roles - A second use of the role in one command took the undo command out of the result.
