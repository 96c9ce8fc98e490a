---
bugfixes:
  - >-
    Modules - ``diff: false`` on a task, block, role or play hides the diff in a run with ``--diff``. The result of such
    a task has no ``diff``. A run without ``--diff`` returns it as before.
