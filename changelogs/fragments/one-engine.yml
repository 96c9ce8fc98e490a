---
major_changes:
  - >-
    Roles - the role ``node`` conducts each write. ``plan``, ``apply``, ``prepare``, ``remove`` and the roles
    ``kube_nat``, ``calico_nat``, ``prerequisites`` and ``persistence`` run it, so they have the same protections.
minor_changes:
  - >-
    Roles - they read the cluster from the API, and support ``nodenet_select``, ``nodenet_current_endpoints``,
    ``nodenet_planned_input`` and ``nodenet_node_timeout``.
  - >-
    Change windows - a node computes its changes again in its write. If they differ from those that were judged, it is
    judged again before it is written.
  - >-
    Change windows - ``node_probe_expectations`` only decides whether connections are tried. It can be combined with
    ``nodenet_commit_confirm`` set to false.
  - Change windows - a real run first rolls back an expired guard of another run.
  - >-
    Molecule - without a playbook of your own, a pull request is reviewed with ``apply --check --diff`` instead of
    ``plan``. The review ignores ``nodenet_fail_on``.
  - Modules - ``plan_report`` in a task of your own no longer advises ``node_calico_nat``, which only the role reads.
  - >-
    Change windows - if ``plan`` cannot read the cluster, it saves all its reports, with failed hosts and the verdict
    ``unknown``.
bugfixes:
  - Change windows - ``apply`` no longer crashes after the write of the canary if ``node_state_dir`` is not set.
  - Change windows - with a list of hosts as the inventory, ``nodenet_dir`` is ``~/.nodenet``, not ``None/.nodenet``.
breaking_changes:
  - >-
    All (can change rules) - In the roles, ``nodenet_cluster_file``, ``nodenet_cluster_objects``,
    ``nodenet_cluster_api`` and the source of the inventory plugin now win over ``node_cluster``, as in the playbooks.
    To keep your file, remove these variables, or pass ``node_cluster`` with ``-e``.
  - >-
    All (can change rules) - The roles ``kube_nat``, ``calico_nat``, ``prerequisites`` and ``persistence`` now also read
    the variables ``node_*``, such as ``node_cluster`` and ``node_state``. If your inventory has these for another play,
    set the role's own variable, such as ``kube_nat_state``, which wins.
  - >-
    All (can change rules) - The role ``prerequisites`` alone now follows ``kube_nat_layout``, ``kube_nat_mode`` and
    the other options of the modules, as it does within ``node``. Its own variables, such as ``prerequisites_layout``,
    win.
  - >-
    All - Step 1. Run your playbook with ``--check``, or ``plan``, and read the summary and the warnings before you
    write.
  - >-
    Roles - each write now has a verdict, a canary, batches and a guard, for which it installs the node agent. That
    includes ``prepare``. A removal has batches, but no guard. A batch that fails ends the play for all hosts. To write
    all nodes at once and without a guard, set ``nodenet_serial`` to ``100%`` and ``nodenet_commit_confirm`` to false.
  - >-
    Roles - ``nodenet_probes``, ``nodenet_probe_tasks``, ``nodenet_strict`` and ``nodenet_serial`` now apply without
    ``node_probe_expectations``, too. If they are meant only for ``apply``, pass them with ``-e``.
  - >-
    Roles - with the strategy ``free``, a write warns that it has no guard and no batches. It is refused with
    ``nodenet_strict``, ``node_probe_expectations``, or ``nodenet_commit_confirm`` set to true. Use the strategy
    ``linear``.
  - >-
    Change windows - your own ``node_guard`` now replaces the guard of ``apply``, too, unless one of ``nodenet_strict``,
    ``node_probe_expectations`` and ``nodenet_commit_confirm`` is set to true. To keep the guard of ``apply``, set the
    last of these.
  - >-
    Change windows - ``apply`` and ``remove`` change no node if they cannot read one of their hosts. Leave that host out
    with ``--limit``.
  - >-
    Change windows - ``apply --check`` and ``remove --check`` end with the summary of a review instead of a table of
    results, and ``plan`` prints what ``--check`` prints. In scripts, read the saved reports instead of the output.
  - >-
    Roles (review) - check mode saves its review also without ``nodenet_dir``, in ``.nodenet`` beside the inventory. Add
    that directory to ``.gitignore``, or set ``nodenet_dir``.
  - >-
    Roles (review) - ``nodenet_plan`` in the inventory now pins the writes of the roles, too. Check mode ignores it. To
    pin only ``apply``, pass it with ``-e``.
  - >-
    Roles (review) - ``changes`` in ``nodenet_fail_on`` now also fails ``--check`` of a role. To fail only ``plan``,
    pass the variable with ``-e``.
  - >-
    Roles (review) - ``plan`` no longer reads ``nodenet_planned_input``. To compare the nodes with the objects of a
    plan, run the write with ``--check`` and ``-e nodenet_plan=FILE``.
  - >-
    Roles - the lists in ``nodenet_refuse``, ``node_refuse``, ``kube_nat_refuse`` and ``calico_nat_refuse`` add up. To
    refuse an effect for one role only, move it from ``node_refuse`` to the variable of that role.
  - >-
    Roles - ``kube_nat`` and ``calico_nat`` update a configuration that the node has stored, so healing and a reboot no
    longer undo their write. To take such a change back, run ``rollback``.
  - >-
    Roles - ``kube_nat_state_dir``, ``calico_nat_state_dir`` or ``persistence_state_dir`` as an extra variable replaces
    ``node_state_dir`` for all steps, and a run stops if they differ. Set ``node_state_dir`` instead.
  - >-
    Roles - the registered results ``kube_nat_result`` and ``calico_nat_*_result`` are removed. Read ``review.json`` or
    ``result.json`` in ``nodenet_dir``, or run the module in a task of your own and register its result.
  - >-
    Roles - the entry points ``modules`` of ``node`` and ``units`` of ``persistence`` are removed. For the first, use
    ``--tags kube_nat,calico_nat``, or these two roles. For the second, run the role ``persistence``.
  - >-
    Roles - ``calico_nat_masq_dataplane`` and ``calico_nat_floating_ip_dataplane`` are removed, and a run that sets one
    stops. Use ``calico_nat_dataplane``.
  - >-
    Roles - one task runs all steps, so the tasks have other names, and ``--list-tags`` shows only ``nodenet`` and
    ``always``. The tags work as before. Use them instead of ``--start-at-task``.
  - >-
    Change windows - the loop variable ``nodenet_probe`` is removed. If a probe refers to it, write the value into the
    probe.
