---
minor_changes:
  - >-
    Change windows - If ``apply`` refuses a plan, it names the object, variable, floating IP, pool or blocked range that
    differs, with the planned and the current value.
breaking_changes:
  - >-
    Change windows - ``apply`` stops if its window has less protection than the plan has shown. That is so if
    ``nodenet_strict`` or ``nodenet_commit_confirm`` was switched off, ``nodenet_commit_confirm_timeout`` is longer,
    ``nodenet_serial`` reaches a node earlier, a probe or a refused effect is missing, or the file in
    ``nodenet_probe_tasks`` has changed. Give ``plan`` the same values. You can still give more protection to ``apply``
    alone. Plans of earlier releases pin none of these variables.
  - >-
    Change windows - ``apply`` refuses a node on which a module was switched on or off after the plan, or on which
    other options drop a planned change. With a plan of an earlier release, only a switched module with changes counts.
  - >-
    Change windows - Null means not set for all variables of a window. ``nodenet_serial`` then has its default, and no
    longer puts all hosts into one batch. An empty text in that variable is an error.
bugfixes:
  - Change windows - The report of a plan shows the batches that ``apply`` uses, also if hosts have different values.
  - >-
    Change windows - ``apply`` checks the probes, the guard and the demands of ``nodenet_strict`` for all hosts before
    it changes the first one.
