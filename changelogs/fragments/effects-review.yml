---
minor_changes:
  - >-
    Roles (review) - The summary, its files and JUnit warn about each pool, floating IP and blocked range that is
    without effect, also if nothing changes. They name the rule that wins, its node and its program. A real run without
    a summary prints the warnings of each node.
  - >-
    Roles (review) - The summary says once if a new pool changes nothing, because the CNI already does the same. A NAT
    address that starts to work because Calico's jump moves has its own line, with the source that servers will see.
breaking_changes:
  - >-
    Roles (review) - It is a loss if a run takes the effect from an entry that the inventory still has. For example, a
    blocked range covers a floating IP of another node, or the pod of a floating IP is now on a node that lacks the
    mapping. To accept that, add the address to ``nodenet_accept``.
bugfixes:
  - >-
    Roles (review) - If a new pool masquerades connections that kept their source, for example those that ip-masq-agent
    exempts, the summary names their destinations. It did so only while such a connection was open.
  - >-
    Molecule - A floating IP fails if its pod runs on a host that lacks the mapping. No node got its rule, and the
    scenario passed.
