---
bugfixes:
  - All modules and the node agent - a command such as ``iptables-restore`` that hangs is ended after 20 seconds without
    work, or after a limit that grows with its input. Before, it kept the node locked without limit.
  - commit_guard - a rollback logs who holds the node's lock, and kills a module or another program of the collection
    that does not release it. A rollback whose command hangs is tried again.
  - follow - the service reports a command that hangs in its log and in ``status``, and goes on. SIGTERM also ends it
    while a command hangs or another program holds the lock.
