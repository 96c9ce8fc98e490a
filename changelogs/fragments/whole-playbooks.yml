---
bugfixes:
  - All playbooks fail if ``--tags``, ``--skip-tags`` or ``--start-at-task`` would run only a part of them, or nothing at
    all. Before, an emptied ``verify`` or ``apply`` succeeded. A playbook of your own can still select or leave out a
    whole imported playbook by a tag.
  - After Ctrl-C, SIGTERM or SIGHUP, the playbooks name an armed guard also on the terminal, because the same signal ends
    ``tee``. They also name a guard that was being armed at that moment.
