---
breaking_changes:
  - >-
    Modules - Null means that an option is not set. A task whose only input is null, such as ``mappings: null``,
    ``cidrs: null`` or ``cluster: null``, or is ``cluster: []`` or ``cluster: ""``, now fails instead of removing all
    entries. To remove them, use ``mappings: []`` or ``cidrs: []``. Null for an option with a default gives that
    default.
  - >-
    Modules - An empty text for a list, and null as an item of a list, are errors in all modules and roles, and in
    ``nodenet_refuse``, ``nodenet_probes``, ``nodenet_fail_on``, ``nodenet_service_cidrs`` and
    ``nodenet_node_networks``. Use ``[]`` for none, or null. An empty text for ``*_cluster`` still means not set.
  - >-
    Roles - ``kube_nat_allowed_external_ips: []`` now allows no external IP, as in the module, and so does a list whose
    variables with a suffix are all ``[]``. ``calico_nat_host_ips_addresses: []`` and ``kube_nat_node_addresses: []``
    now mean no addresses. For the old result, remove the variable or set it to null.
  - >-
    Roles - A variable whose value uses an undefined variable now fails the run before anything is written. The roles
    and playbooks used to ignore many such variables, for example ``node_name``, ``kube_nat_nodeport_addresses``,
    ``nodenet_hosts``, ``nodenet_strict`` and ``nodenet_cluster_file``. If only some hosts have a value, write ``"{{
    name | default(none) }}"``.
  - >-
    Change windows - The playbooks gather facts if a variable of the collection uses them, so such a variable now has
    its value in ``plan``, ``apply`` and audits. Review the first plan. With ``nodenet_saves``, or ``nodenet_access``
    set to ``pod`` or ``none``, they cannot gather facts, and the variable is an error unless Ansible has cached them.
  - >-
    Change windows - ``plan`` and ``apply`` refuse null for ``node_prerequisites``, ``node_persistence``, ``node_state``
    and ``node_state_dir``, as the role ``node`` does. ``node_remember: null`` now follows ``node_persistence``.
bugfixes:
  - >-
    Roles - Null is accepted for each list, and means that the variable is not set. A null variable in a list of several
    variables gets a warning.
  - >-
    Change windows - ``apply`` evaluates the variables of all hosts before it changes the first one.
