---
minor_changes:
  - >-
    Effects of Calico's rules name pools, floating IPs and blocked ranges, such as ``pods of the pool default to the
    outside``. Each entry of ``traffic.changes`` has the new key ``subject``.
  - >-
    The comparison of traffic has a budget of steps. If it cannot finish, ``traffic`` has the changes that were found,
    ``complete: false`` and the reason in ``unfinished``. The diff, the table, Markdown and the page say so, an audit has
    the finding ``traffic-unknown``, and ``refuse`` refuses the plan.
bugfixes:
  - >-
    On a node with Felix's policy chains, the effects of a plan took minutes, and the time grew with each pair of pods.
    They now take seconds.
  - >-
    A plan that affects more than 200 destinations no longer reads as ``No change for traffic`` if the first 200 do not
    change. Ranges of addresses are compared before single ones.
  - >-
    Shares of connections from the node itself no longer add up to more than 100 % beside a rule in OUTPUT that names an
    interface.
  - >-
    The page draws the whole path to a failure in red, also in an audit, and also if connections are no longer
    translated or masqueraded.
