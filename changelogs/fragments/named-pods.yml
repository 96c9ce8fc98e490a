---
minor_changes:
  - Modules - a mapping of ``floating_ip`` can name its pod in ``endpoint`` and leave out ``internal``. The rule then
    follows the pod with each run, and at once with the role ``follow``.
  - Modules - each run warns about a mapping whose ``internal`` no pod has, or whose pod has another address. With
    mappings, the playbooks also list the Pods of an API server.
  - Roles - the summary names the pod of a new or changed floating IP.
bugfixes:
  - Roles - an expectation for an address without a pod is not met.
  - Roles - a floating IP on a link of its new node is no longer said to be stopped by a rule.
