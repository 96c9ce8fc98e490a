---
minor_changes:
  - Change windows - Each command that writes keeps its result in ``runs/`` under its run id. ``result.md`` and
    ``result.json`` also have each earlier window that is unfinished or can be undone. ``result.json`` has format 4.
  - Change windows - The result of a write names the nodes that its undo leaves without rules, and what the undo does
    not take back.
  - Change windows - A rollback that leaves rules to a running kube-proxy or Felix has the outcome ``rules left``, and
    is not ``complete``.
bugfixes:
  - Change windows - After ``write || rollback``, ``result.json`` said ``complete`` and had lost the cause of the
    failure.
  - Change windows - A refused job, a mistyped command or a rollback with nothing to do hid an unfinished window.
  - Change windows - The refusal to undo an older run advised ``--limit`` although no other node had that run. It now
    names the later run, and a way on.
  - Roles - Registered results have their ``warnings`` again, as in 0.11.0.
  - Roles - After a refusal that a play has rescued or ignored, later uses of a role are judged on their own again, as
    in 0.11.0. A batch that is not confirmed still stops the whole command.
