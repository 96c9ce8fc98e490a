---
minor_changes:
  - >-
    The playbooks that only read have one play and fewer tasks, and report no change. No playbook prints a warning about
    the discovered interpreter for each node, or a source excerpt for a negative result such as drift. A long task
    prints how many nodes are done.
  - >-
    A variable of a role whose value is an undefined variable is no longer ignored silently. A warning names it.
  - The reference lists the modules and filters for internal steps apart from the others.
bugfixes:
  - >-
    ``nodenet_hosts`` in ``group_vars`` or ``host_vars`` was ignored without a message, and the playbook ran on all
    hosts. Now a playbook that changes nodes fails before it changes one, and a playbook that only reads warns.
  - >-
    The role ``node`` now uses its own variable, such as ``node_families``, if that of the inner role is null, as the
    manual says and as audits do.
  - >-
    An audit now passes an empty ``kube_nat_node_labels`` to the comparison, as the role passes it to the module.
