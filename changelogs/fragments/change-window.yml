---
minor_changes:
  - >-
    plan, apply - with ``nodenet_current_endpoints``, a plan stays valid while pods move. Apply reads the endpoints
    before each batch, and names any other difference from the plan.
  - apply, rollback, remove - end with a table of what happened on each node. Apply runs fewer than half of the tasks.
  - apply - an invalid entry in ``nodenet_probes`` stops the run before rules change.
  - roles, playbooks - warn about unknown variables that resemble a known one.
  - prerequisites - installs nft for nftables mode (``prerequisites_nftables``, ``prerequisites_iptables``).
bugfixes:
  - >-
    node - variables of the inner roles, such as ``kube_nat_refuse``, have precedence over the ``node_`` variables
    instead of being ignored. Apply no longer ignores ``node_refuse``.
  - apply, rollback, remove - work in nftables mode on a node without iptables.
  - kube_nat_chains - packet counters and clients with session affinity no longer change the hash of an nftables plan.
