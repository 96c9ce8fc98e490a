---
breaking_changes:
  - >-
    Diagnosis (verify) - an audit fails if it could not compare rules that a node uses, for example because the export
    has no EndpointSlices. The default of ``nodenet_fail_on`` has the new value ``incomplete`` for that. For the old
    behaviour, set it to ``[broken, differs, failed]``. Rules that a node does not use have the new code
    ``unused-not-compared``, so add it if ``nodenet_ignore`` has ``not-compared``.
  - >-
    Modules - ``kube_nat_chains`` fails if ``services`` would lose their endpoints only because ``endpoint_slices`` is
    not set. Set it to ``[]`` to remove them.
  - >-
    Roles (review) - a run writes no host if two hosts of a play are one machine, or if the ``ansible_host`` of a host
    belongs to another Node than its name. Correct the inventory, or set ``node_name`` if the host is that Node.
  - >-
    Roles - at boot, the node agent switches IPv4 forwarding on again if another file has overridden the line in
    ``/etc/sysctl.d/90-nodenet.conf``. To prevent that, remove the line, and set ``prerequisites_ip_forward`` to false.
minor_changes:
  - >-
    General - ``.nodenet``, and each other directory that the collection creates for reports or snapshots, gets a
    ``.gitignore``. So does a new scenario of ``molecule_init``, for its reports.
