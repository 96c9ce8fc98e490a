---
bugfixes:
  - >-
    Change windows - A rollback no longer deletes or revives the jumps of other programs to ``KUBE-MARK-MASQ`` or to
    Calico's shared chains. It also leaves Felix's rules in ``cali-set-endpoint-mark``, and the chains of a kubelet that
    has started since.
  - >-
    Change windows - On a full or read-only disk, ``apply`` and ``rollback`` report the rules that the node has, and the
    node still heals after a flush. ``rollback`` no longer undoes the run before one whose rollback was not recorded.
  - >-
    Change windows - A guard expires after its timeout, also if the node's clock is set meanwhile.
breaking_changes:
  - >-
    Change windows - If kube-proxy or Felix has started since a guard was armed, the guard leaves the rules of that
    program as they are, and says so. This also holds for the rollback of a failed ``apply``, for the agent's command
    ``roll-back``, and for ``commit_guard`` with ``state=rolled_back`` and a ``run_id``, which returns ``not_restored``.
    To restore the rules anyway while the guard is armed, use the playbook ``rollback`` or ``undo_confirmed=true``.
  - >-
    Change windows - A confirmation that takes effect but cannot be recorded completely succeeds with a warning, where
    it failed before. So does the rollback of a confirmed run. Free space on the disk before the next run.
  - >-
    Modules - A module with ``remember=true`` that cannot store its configuration undoes its rules before it fails.
    Before, the new rules stayed.
  - >-
    Modules - Removal and a switch to nftables mode keep the rules of other programs in built-in chains that lead to
    ``KUBE-MARK-MASQ`` or ``KUBE-MARK-DROP``. The chain is emptied, with a warning. Delete these rules to have it
    removed.
