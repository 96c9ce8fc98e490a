---
minor_changes:
  - >-
    A host that the inventory knows by its FQDN or by an address finds its Node, in the modules, roles, playbooks and
    audits. This also applies if ``node_name`` only repeats the inventory's name. If several Nodes fit, the task fails.
  - >-
    The modules that change rules return ``is_node: false`` for a host that is no Node of the cluster. Such hosts stand
    first in a plan, with a warning.
  - >-
    ``plan.md`` and ``plan.html`` say which inventory, limit, batches, guard, probes and refusals apply, and whether the
    window is strict. ``plan_report`` has the option ``window`` for that.
  - >-
    The new effect ``unblocked`` means that connections to unused service addresses are no longer dropped or rejected.
    A plan shows it as harmful, and ``refuse`` accepts it. Such changes were counted as ``delivered``.
bugfixes:
  - A plan names a switch of Calico's dataplane also on a node without a last-applied configuration.
  - >-
    The effects of a plan for Calico's rules in iptables take the nftables tables of Calico and kube-proxy into account.
    Ranges that these already block are no longer listed as newly dropped.
  - A program that is only known by an interface or a table is no longer called running.
  - >-
    A plan no longer says that all clients of a service are masqueraded if pods keep their address. The result has the
    masqueraded clients in ``masqueraded_from``.
