breaking_changes:
  - Roles (review) - A review fails if an expectation names a Service, port, pod, namespace or node that does not exist. Correct or
    remove the entry, or accept its name. A write goes on.
  - Roles - A new floating IP in a pool that gives addresses to pods is refused, and so is a new pool that covers one. Choose another
    address, or accept it. A task needs ``refuse`` with an empty list. An audit names those that a node already has.
bugfixes:
  - Roles (review) - An edit that takes the effect from an egress entry is refused. An old export no longer lets the misspelled pod of a
    floating IP through.
