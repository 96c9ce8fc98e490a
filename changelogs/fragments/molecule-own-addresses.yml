---
minor_changes:
  - Molecule - the scenario for users tests ``node_egress``, and the keys ``announce``, ``outgoing`` and ``ports`` of a
    floating IP, with real packets.
