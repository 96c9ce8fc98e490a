---
minor_changes:
  - Change windows - The summary warns if a fixed address for masquerading is also used towards the node's other networks, whose
    hosts may have no route to it. The warning names these networks and the Services with endpoints there. A change in
    ``traffic`` has them in ``other_networks``.
