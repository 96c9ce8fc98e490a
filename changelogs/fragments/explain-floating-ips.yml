---
minor_changes:
  - >-
    Diagnosis (explain) - follows the floating IPs of the inventory and of the nodes' rules to their pods, also without
    ``nodenet_via``. It reports a rule that is missing or leads elsewhere, and replies that bypass the rule. To find a
    floating IP that only rules show, it can read nodes that are not on the path, up to ``nodenet_max_nodes``.
bugfixes:
  - >-
    Diagnosis (explain) - a packet that circles between a node and its router got a Yes. It now gets a No with the code
    ``routing-loop``, and the range to add to ``calico_nat_service_loop_block_cidrs``. An unused port of a load balancer
    IP no longer gets a Yes when its packets leave the node.
  - >-
    Diagnosis (explain) - a drop in a prerouting chain of nftables is named as the cause. The answer said that no rule
    translates the request.
