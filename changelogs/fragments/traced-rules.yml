---
breaking_changes:
  - >-
    All (can change rules) - Calico's jump no longer moves above a chain that gives some pods, marks or destinations a
    source address of their own. The run warns, and names that rule. ``insert_mode: overrule`` accepts the loss, and
    gives the old behaviour. A jump that is above such a chain stays there, but set the option so that it also returns
    there after a flush.
bugfixes:
  - >-
    Roles (review) - The review traces the rules that all modules leave in their order. Beside a CNI that masquerades, a
    first review could put the jump below the CNI's rule, and so pass a NAT address that cut the pods off.
  - >-
    Modules - An exception for single pods or ports, such as the ``NOTRACK`` of a tunnel, no longer makes a pool
    "without effect". Exceptions for a port of both TCP and UDP no longer keep the jump below the CNI's rule.
