---
minor_changes:
  - The playbook ``explain`` gives each cause the code that an audit gives it, and ``explain_step`` returns them as
    ``findings``. It also runs the checks of an audit that concern the connection, and needs four tasks for any path.
  - If one check of an audit fails or lacks a part of the node state, the audit names it as ``not-diagnosed``, and
    reports the findings of all other checks.
bugfixes:
  - The playbook ``explain`` no longer answers yes if existing UDP flows lead to a pod that is gone, or if a node has
    the address of an endpoint on another node.
  - The playbook ``explain`` names a rule that leaves the nat table with ``-g`` before kube-proxy's rules, and knows
    that kube-router can translate services.
