---
breaking_changes:
  - >-
    Diagnosis (verify) - a node is ``broken`` if it stops all clients of a floating IP (``floating-ip-unreachable``), or
    if another node has that address (``floating-ip-taken``). To accept that, add the code to ``nodenet_ignore``.
minor_changes:
  - >-
    Diagnosis (verify) - warns of a pool, floating IP or blocked range that is without effect, and of pods that cannot
    reach the floating IP of another node (``without-effect``).
  - >-
    Roles (persistence) - healing and the follower move a jump to Calico's chains if another program's rule above it has
    taken the effect from an entry.
bugfixes:
  - >-
    Diagnosis (verify) - an address that comes to a node or leaves it, such as a virtual IP, is only the note
    ``addresses-moved`` while no connection depends on it. The node was reported as ``differs``.
  - >-
    Diagnosis (verify) - ``floating-ip-dead`` was reported for a living pod in an archive of a node with Cilium or Open
    vSwitch, and for a pod that was restarting.
  - >-
    Roles (review) - the reason of an unmet expectation named the last node of the path, also for a rule of the first
    one.
  - >-
    Change windows - a floating IP that returned to a node with an old rule for it was not tried, as if its pod were
    gone. The result now says that it still needs its route.
