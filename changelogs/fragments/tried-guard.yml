---
minor_changes:
  - >-
    Change windows - before its first guard with a new agent or interpreter, a node starts the agent as the timer
    would, and lets it read the rules. If that fails, the node gets no rules, and the error names the cause.
  - >-
    Roles - the installation of the units makes the same check as a guard, and warns if they cannot read the rules.
    The node agent has the new command ``check`` for this.
  - >-
    Change windows - the result has a command for the console of each node whose guard stays armed.
    ``result.json`` has format 3, whose guards also have ``controller``, ``state_dir`` and ``python``.
bugfixes:
  - >-
    Change windows - a rollback or write that cannot reach a node keeps its armed guard in ``result.md`` and
    ``result.json``.
