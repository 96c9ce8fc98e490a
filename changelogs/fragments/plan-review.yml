---
minor_changes:
  - >-
    A host that the inventory knows by its FQDN or by an address finds its Node, in the modules, roles, playbooks and
    audits. This also applies if ``node_name`` only repeats the inventory's name. If several Nodes fit, the task fails.
  - >-
    The modules that change rules return ``is_node: false`` for a host that is no Node of the cluster. Such hosts stand
    first in a plan, with a warning.
