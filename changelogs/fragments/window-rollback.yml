---
bugfixes:
  - rollback - undo one run, by default the newest on any node, and only on the nodes that it has changed. Before, each
    node undid its own last change. After a window that had stopped halfway, the nodes that it had not reached
    therefore lost the window before it. The table shows the run and its time for each node.
  - playbooks - always use the strategy ``linear``. With ``free``, apply went on after a failed batch, and verify
    reported healthy nodes as failed.
  - playbooks - print tables to standard error if the stdout callback is not one for people, so that the output of
    ``ansible.posix.json`` is valid JSON.
  - playbooks - fail if a part of ``nodenet_hosts`` matches nothing, if ``--limit`` leaves none of its hosts, or if the
    inventory is empty. Before, such a run could succeed without doing anything.
  - apply - fail on a node that has the desired rules only under the armed guard of another run. Before, it was reported
    as unchanged, and then rolled back.
minor_changes:
  - apply, rollback - after Ctrl-C, a lost node or a conflict with another run, print the guards that are armed, their
    deadlines, and the commands that roll back or confirm. The messages of the modules have a command, too.
  - commit_guard - add the option ``undo_confirmed``, and return ``runs`` and ``clock`` for ``state=gathered``.
breaking_changes:
  - rollback - changes nothing if the newest run is already rolled back, or is unknown because a node is unreachable.
    Name a run in ``nodenet_rollback_run``, or set it to ``last_per_node`` to undo the last change of each node, as
    before.
  - playbooks - if you split a job with ``--limit``, and a slice may have no host of ``nodenet_hosts``, set
    ``nodenet_slice=true``. Slices of AWX need no change.
