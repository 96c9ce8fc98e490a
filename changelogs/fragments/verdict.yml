---
minor_changes:
  - >-
    Change windows - ``nodenet_accept`` and ``node_accept`` accept losses by name or pattern, and in a preview also
    unknown changes. All others are still refused. A refusal prints the option that accepts it, and the generated CI
    jobs read the trailer ``Accept-Loss``.
  - >-
    Change windows - ``plan.json`` has the key ``verdict``, which is ``loss``, ``no loss`` or ``unknown`` for all hosts.
bugfixes:
  - >-
    Change windows - more than 100 other changes no longer hide the loss of a floating IP. Its move passes only if the
    new node is shown to deliver it. A joint comparison that fails now also fails a plan that refuses losses.
  - >-
    Change windows - a working floating IP that is changed to an address without a pod is a loss, if the node's routes
    or the cluster's Pods show that. Otherwise it gets a warning. The Molecule scenario fails on it if the export tells.
  - >-
    Change windows - in a preview, a snapshot or the Pods of one namespace no longer make a pool count as empty.
breaking_changes:
  - >-
    Change windows - ``losses`` in ``kube_nat_refuse`` or ``calico_nat_refuse`` now means the same as in
    ``node_refuse``. It refuses the losses of all modules of the host, also in ``plan``, and each of these variables
    applies to each role. Use ``node_accept`` for an intended loss.
  - >-
    Change windows - a preview that refuses ``losses`` also fails if an effect is unknown only because its input lacks
    Pods, Calico's objects or the previous manifest. Complete the export, or accept the object with ``nodenet_accept``.
