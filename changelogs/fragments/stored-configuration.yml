---
minor_changes:
  - node_agent - ``state=forgotten`` deletes the last-applied configurations of the modules in the new
    option ``modules``.
  - persistence role - systemd ends a restore or a check after ``persistence_timeout``, 600 seconds by default.
bugfixes:
  - All modules that write rules warn, also in check mode, if the node agent or the service of the role ``follow`` would
    undo the task, and name the remedy.
  - With ``remember=true`` and one family in ``families``, ``state=absent`` keeps the other family in the last-applied
    configuration, and ``state=present`` warns if the other family is no longer restored.
  - node role, apply playbook - ``node_persistence=false`` deletes the configurations that earlier runs have stored for
    the modules of the run, and removes the timer and the boot unit if nothing is left to restore. They undid the run.
  - remove playbook - if one module fails, healing no longer restores the rules that other modules have removed.
  - node agent - ``heal`` repeats a restore that was killed or could not be undone, even if the marker rules exist.
