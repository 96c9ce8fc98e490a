---
minor_changes:
  - Roles - all hosts that try connections for a batch do that at the same time. A write has half as many tasks, and some
    have new names. After a failure on one node, the others of its batch skip their remaining checks and roll back at once.
bugfixes:
  - Roles - the result no longer says "not reached" for a node that an earlier play of the command has changed.
