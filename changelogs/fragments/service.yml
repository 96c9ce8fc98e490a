---
security_fixes:
  - Modules - Each change of the table ``nodenet`` is repaired, and the connections that got in meanwhile are ended.
  - Modules - Entries follow their pods while a run writes other modules, and while ``/run`` is full.
minor_changes:
  - Modules - A long ``allow`` list no longer delays the rule of a new pod.
breaking_changes:
  - Roles - ``nodenet-pods`` runs wherever stored entries have rules in the table ``nodenet``, and takes back changes by
    hand. To open a port, use ``open-filter``.
