---
bugfixes:
  - Modules - when a pod gains or loses a source address through a pool, an egress entry or ``outgoing``, its UDP flows
    with another source are deleted, also by healing and rollbacks. Those with an old ``nat_outgoing_address`` no longer
    stay until that address leaves the node.
