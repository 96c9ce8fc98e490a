---
minor_changes:
  - Roles (review) - The refusal of a stale pin says whether the node or the input has changed. It names the Services
    that differ, those with other endpoints, and the runs that have written on the node since the review.
  - Roles (review) - ``plan.json`` has format 13. Plans of older releases pin as before.
bugfixes:
  - Roles (review) - A plan pins the end state of the host instead of the names of its changes. A pinned run repairs
    drift that its review did not show, such as ``ip_forward=0`` from an earlier task. In 0.12.0 it was refused, and
    left the pods cut off.
  - Roles (review) - A pinned run is refused if it would leave a sysctl, a file, a unit, a package or the node agent
    in another state than reviewed. In 0.12.0, a reviewed change of a unit allowed any other change of it, including
    its removal.
  - Roles (review) - A review shows that br_netfilter is loaded if a missing package may bring it.
  - Change windows - The summary of ``remove`` lists the files, the units and the agent that it deletes, and no longer
    what a write would install.
