---
bugfixes:
  - >-
    Modules - a null for a restriction, such as ``nodeport_addresses``, passed on a node that detects the same value,
    as after a handover from kube-proxy. That node reported a change while the others refused, and no longer had a
    restriction of its own. It now refuses, too.
  - >-
    Modules - after a reboot or a rollback, a null for ``enabled`` of ``floating_ip``, or for ``workload_prefixes`` or
    ``exclude_interfaces`` of ``calico_host_ips``, lifted the restriction if Felix's configuration had another value.
    If you set one of them, the first run of this version can report a changed configuration, which records that.
  - >-
    Modules - the error for a mapping of ``floating_ip`` whose ``internal`` is null named neither the variable nor the
    item.
