bugfixes:
  - Change windows - ``rollback`` also undid, without a word, what a role or a task had changed after the run. It now
    stops, names these changes, and prints the command that undoes them all. Healing and ``follow`` do not count.
    ``commit_guard`` returns the changes in ``since_last_run``, and warns when it undoes them.
breaking_changes:
  - Change windows - ``rollback`` fails if it would also undo later changes of a role or a task without a guard. A job
    that must roll back in any case sets ``nodenet_rollback_run`` to the id of the run.
