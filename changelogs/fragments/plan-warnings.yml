---
minor_changes:
  - >-
    Change windows - The summary warns if a fixed address for masquerading is also used towards the node's other
    networks, whose hosts may have no route to it. The warning names these networks and the Services with endpoints
    there. A change in ``traffic`` has them in ``other_networks``.
  - >-
    Change windows - An edit that lifts a restriction has a warning in the summary. Examples are wider source ranges of
    a Service, more ``allowed_external_ips`` or ``nodeport_addresses``, and the removal of a blocked range that stopped
    forwarded traffic. A change in ``traffic`` names the restriction in ``lifts``.
