---
minor_changes:
  - cluster_snapshot - the new option ``api.total_timeout`` limits all requests of a task together, by default to 900
    seconds. The inventory plugin has the new option ``timeout``.
bugfixes:
  - cluster_snapshot, inventory plugin, playbooks - an API server that does not answer now costs ``timeout`` once, and
    not four times for each kind. The kinds of Pods and policies that were not read are named.
  - cluster_snapshot, inventory plugin, playbooks - a server that sends single bytes or endless pages no longer keeps a
    run waiting, and neither does a credential plugin. A login in a browser that takes more than 60 seconds needs a
    larger ``timeout``.
