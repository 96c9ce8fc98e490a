---
bugfixes:
  - All playbooks fail if ``--tags``, ``--skip-tags`` or ``--start-at-task`` would run only a part of them, or nothing
    at all. Before, an emptied ``verify`` or ``apply`` succeeded. A playbook of your own can still select or leave out a
    whole imported playbook by a tag.
  - After Ctrl-C, SIGTERM or SIGHUP, the playbooks name an armed guard also on the terminal, because the same signal
    ends ``tee``. They also name a guard that was being armed at that moment.
  - With ``expect_plan`` or ``refuse``, a module that must plan again while it writes, as on a busy node, writes only
    what is left of the checked plan. If another program has changed its chains meanwhile, it undoes the run and fails.
  - If ``ipset save`` hangs, the module no longer goes on to read each set, but reports it.
