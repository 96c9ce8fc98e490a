---
breaking_changes:
  - >-
    Roles - An empty or false ``nodenet_refuse`` no longer switches the default gate off, so a template that happens to
    be empty lifts no protection. To refuse nothing, set ``node_refuse: []``.
