---
minor_changes:
  - >-
    Change windows (AWX) - A review sets the statistic ``nodenet_review_plan``, which ``nodenet_plan`` accepts in place of a path. A
    write sets ``nodenet_write_run`` and ``nodenet_write_hosts``. In a job of AWX, the printed advice names these
    variables.
  - >-
    Change windows - ``nodenet_accept`` can have a name in each line, and ``nodenet_rollback_run`` can be ``none``.
