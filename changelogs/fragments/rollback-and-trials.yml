breaking_changes:
  - Change windows - After a successful run without changes, the plain ``rollback`` exits with 2, and prints the command for the last change.
    After a failed run, it still exits with 0. In a job that always ends with a rollback, name the run in ``nodenet_rollback_run``.
