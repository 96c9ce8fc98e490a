bugfixes:
  - Roles - A write without an export also tries the cluster's DNS and API server, and is rolled back if it breaks them.
    kube-proxy's rules or the node's pods show their addresses. If a node cannot try them, the result says so.
breaking_changes:
  - Change windows - The undo of a confirmed run is refused if it would lock Ansible out, in ``rollback`` and in ``commit_guard``.
    If you have a console, add the ``nodenet_accept`` that the refusal prints.
  - Change windows - After a successful run without changes, the plain ``rollback`` exits with 2, and prints the command for the last change.
    After a failed run, it still exits with 0. In a job that always ends with a rollback, name the run in ``nodenet_rollback_run``.
