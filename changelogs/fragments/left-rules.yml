---
minor_changes:
  - Change windows - A run stays undoable while it has rules that its rollback has left to kube-proxy or Felix. A second
    rollback restores them, with ``takeover`` or after that program has stopped. ``commit_guard`` returns the outcome
    ``rules_left`` for such a run.
  - Change windows - ``commit_guard`` returns ``rules_before``, the modules that had rules before the run.
  - Modules - A removal that leaves rules to kube-proxy or Felix warns if the node also has them in another backend or
    in nftables.
bugfixes:
  - Change windows - The guard of a run with ``takeover`` restores its rules, also if kube-proxy or Felix has restarted.
    A readiness probe of Felix no longer makes any rollback of such a run leave its rules.
  - Change windows - A guard restores the sysctls of its run if kube-proxy or Felix has only restarted. If they stay
    because that program is new, ``not_restored`` says so.
  - Modules - With a stored ``takeover``, healing and the follower also move a misplaced jump while Felix runs.
