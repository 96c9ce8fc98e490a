---
major_changes:
  - >-
    Change windows - With ``node_probe_expectations: true``, ``apply`` and the role ``node`` open the connections of
    ``node_expect`` before and after a write, and roll back a batch that breaks one. The role then has a guard and
    probes, and the canary of ``apply`` is a node that changes.
breaking_changes:
  - >-
    Change windows - A pinned ``apply`` stops if it lacks ``nodenet_strict``, a probe or a setting of the guard that the
    play of the review had. Move these variables to the inventory. ``plan.json`` has format 10.
bugfixes:
  - Change windows - A failed probe shows its real error, and names the proxy that it has used.
  - Change windows - A refusal of ``apply`` names the variables that only the play of the review had.
