---
breaking_changes:
  - >-
    Change windows - ``rollback`` without ``nodenet_rollback_run`` undoes only the last command of its ``nodenet_dir``.
    After a run without changes, after ``prepare`` or ``follow``, after a later run of another controller, and if the
    directory is read-only, it changes nothing. It prints the command with the id of the earlier run. Set
    ``nodenet_rollback_run`` to that id, or to ``last_per_node``.
  - >-
    Change windows - ``log.json`` replaces ``last-run.json``, ``failed-attempts.json`` and ``rolled-back.json``. The
    first command takes over their content and removes them. If your job keeps these files for a later one, keep
    ``log.json``. A role now creates ``nodenet_dir`` also if it changes nothing.
  - >-
    Change windows - a file in ``runs/`` has only the result of its own command. Read ``earlier`` from ``result.json``,
    or follow the run ids in ``refers_to``. ``result_format`` is 5.
  - >-
    Change windows - ``complete`` in ``result.json`` is also false if one of your own tasks has failed the playbook.
    Read ``hosts`` for the outcome of the roles alone.
bugfixes:
  - >-
    Change windows - ``rollback`` no longer undoes the earlier window after a command that was cancelled while it read
    the nodes, or that has failed before the first task of a role.
  - >-
    Change windows - a command that cannot save its result, as on a full disk, removes the result before it.
  - >-
    Change windows - a clock that goes back no longer changes which command is the last, or which results are kept.
