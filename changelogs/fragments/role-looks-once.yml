---
minor_changes:
  - >-
    Roles - the role ``node`` and ``apply`` check prerequisites, all modules and persistence in one execution on each node. If
    nothing differs, the node is done.
  - >-
    Roles - the new entry point ``review`` judges the changes of all hosts in a first play. A later play with ``serial`` or the
    strategy ``free`` then accepts a floating IP that moves between its batches. Without it, a run that refuses losses warns.
bugfixes:
  - >-
    Roles - in check mode, a play with batches has one summary and one verdict, after its last batch. A host that has left by
    ``meta: end_host`` is not listed as failed.
