---
breaking_changes:
  - Change windows - ``rollback``, and ``commit_guard`` with ``state=rolled_back``, no longer restore the rules of a
    running kube-proxy or Felix. They put dead endpoints into its tables. To restore these rules anyway, run the playbook
    with ``-e node_takeover=true``, or give the module ``takeover=true``.
  - Change windows - ``remove`` no longer fails beside a running kube-proxy or Felix. It takes the collection's files and
    units, and leaves the rules to that program. To remove the rules, too, stop the program or set ``node_takeover``.
minor_changes:
  - Change windows - With ``node_probe_expectations``, ``rollback`` tries the expected connections after it has restored
    all nodes, and names those that fail.
  - Modules (commit_guard) - The new result ``wrote`` says what a run has written.
bugfixes:
  - Change windows - A rollback restores no rules of a module that has only stored its configuration.
  - Change windows - A run that only stores newer objects no longer takes away the rollback of the last change.
  - Change windows - A run that only sets sysctls offers no undo, and a ``rollback`` without an id does not pass over it.
  - Change windows - The printed undo command of the role contacts only the hosts that the run has written. It repeats
    the state directory and the login if the play sets them.
