---
minor_changes:
  - >-
    Modules - With ``announce: true``, the node answers for the address of an egress entry, and need not have it.
  - >-
    Modules - The node of an announced address tells its neighbours again after each change, when its link returns or
    gets another MAC, after the claim of another machine, and in each round of healing. A task with ``announce`` starts
    the service ``nodenet-pods`` for that.
bugfixes:
  - >-
    Modules (can change rules) - A node reaches the floating IPs that it announces, also with ``route_localnet``. The
    next write or healing corrects its route.
  - >-
    Change windows - A rollback no longer announces an address that another node still holds. The new node of a floating
    IP confirms first, so that a lost controller leaves one holder. If nodes swap addresses, no order does that, and the
    result names the addresses.
  - >-
    Modules - Healing and the restore at boot announce an address behind a router that answers for its whole subnet.
