---
minor_changes:
  - >-
    Change windows (real connections) - A client opens one connection before the write and one after it, unless the run changes the
    endpoints of its Service or the source that they see.
  - >-
    Change windows (real connections) - The result says that only the TCP handshake was tried, and names the entries whose source
    changes.
  - >-
    Change windows - The rollback of an unconfirmed write restores the sysctls that it has changed, and their file.
bugfixes:
  - >-
    Change windows (real connections) - A write was confirmed although it had cut pods off, if they were then no longer ready.
  - >-
    Change windows (real connections) - A broken write was confirmed if its source pod had ended. Another pod now takes its place.
  - >-
    Change windows (real connections) - A connection that a new sysctl had broken counted as failing before the write.
  - >-
    Change windows (real connections) - A floating IP that moved to a dead pod was confirmed.
  - >-
    Change windows (real connections) - A DNS server that only said SERVFAIL after the write counted as working.
  - >-
    Change windows (real connections) - An entry that the review called ``UNMET`` counted as working if another pod answered.
  - >-
    Change windows (real connections) - The connections could trip ``ufw limit``, undo a harmless write, and lock out a pod or Ansible.
