---
minor_changes:
  - >-
    Change windows - with ``node_probe_expectations``, a node undoes a write that has broken one of its own expected
    connections within 15 seconds, also if the controller is killed, frozen or locked out. It does not wait for slow
    probes. A connection that depends on another node of the batch still waits for the controller or the timer.
  - >-
    Change windows - ``commit_guard`` returns ``reason`` if the node has already rolled back because of a broken
    connection, and the result of the write says so.
bugfixes:
  - >-
    Change windows - a harmless write was undone if the test of a moving floating IP from another client ran out of
    time, as on a controller that was suspended.
