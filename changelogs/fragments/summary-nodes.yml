---
minor_changes:
  - >-
    Change windows - a node that gets its first rules, and a Node that has left the cluster, each have one entry in the
    summary. The last lines count the entries, and the hosts that ``--limit`` has left out.
  - >-
    Change windows - beside a running kube-proxy whose rules are equal, the summary says so, and no longer advises to
    stop it.
  - >-
    Change windows - the headline of the page says whether there are losses.
  - >-
    Change windows - a refusal is printed once, below the summary. The failed task of each host only refers to it.
bugfixes:
  - >-
    Change windows - the first rules of a node are no loss, also with the traffic policy ``Local``.
  - >-
    Change windows - a host that fails before the role is named in the summary, and the verdict is unknown.
