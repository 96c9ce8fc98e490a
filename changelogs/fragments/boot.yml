---
security_fixes:
  - Roles - The new unit ``nodenet-filter.service`` loads the ingress filter at boot, before the network starts.
bugfixes:
  - Roles - A damaged file on a node stops only its own module at boot and in healing. The others are restored.
minor_changes:
  - Roles - The node agent's command ``open-filter`` ends a lockout in both families, until the next write of the
    ingress entries.
breaking_changes:
  - Roles - Run the role ``node`` once on each node with ingress entries, or ``follow`` if ``node_persistence`` is false.
    Until then, its ports are open during each boot.
