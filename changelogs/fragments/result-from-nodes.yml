---
minor_changes:
  - >-
    Change windows - After a write that has succeeded, the terminal has the table, the undo, and at most three more
    lines. ``result.md`` has the rest, such as the expectations that were only traced.
  - >-
    Change windows - A node keeps the reason for which it has rolled back without the controller. The next run, review
    or ``rollback`` reports it, and an audit has the note ``own-rollback``. ``commit_guard`` returns it in
    ``own_rollbacks``.
bugfixes:
  - >-
    Change windows - A review warns before a change is written again that a node has rolled back, also if the controller
    was killed or has a new directory.
  - >-
    Change windows - The result no longer says that an undo leaves a node without rules if the run has only changed its
    sets. The result of a rollback names only the runs that it has undone.
  - >-
    Change windows - The exit code of a command probe decides, also if its output is not UTF-8. Such output rolled a
    good write back.
  - >-
    General - Each error and warning is printed on one line, with its control characters escaped. The name of a pod
    could put terminal codes and lines into the error of a broken connection.
  - >-
    Input - If a saved ``iptables-save`` only says that its tables are incompatible, the error asks for the output of
    ``nft``. It called the file empty.
  - >-
    Roles (review) - The page calls the connections of a pool that starts to masquerade forwarded, instead of not
    translated.
