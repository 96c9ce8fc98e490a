---
bugfixes:
  - >-
    Modules - ``kube_nat_chains`` fails before it writes if ``default/kubernetes``, or all Services of ``kube-system``,
    have vanished from its input. An export without ``-A`` removed the cluster's DNS without a warning. The check holds
    for every source, in the roles, in ``plan`` and ``apply``, and in check mode.
minor_changes:
  - >-
    Roles - ``nodenet_allow_empty: true`` also sets the option ``allow_empty`` of ``kube_nat_chains``, in roles and
    playbooks.
breaking_changes:
  - >-
    Modules - To remove ``default/kubernetes`` or the last Service of ``kube-system`` from a node, run once with
    ``allow_empty: true``, ``kube_nat_allow_empty: true`` or ``nodenet_allow_empty: true``. This includes a takeover
    from kube-proxy with only some Services, and a new ``nodenet_select`` that leaves them out. If your inventory always
    sets one of these variables, remove it to get the check.
