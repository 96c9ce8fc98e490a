---
minor_changes:
  - >-
    verify, explain, collect and nftables_readiness - with ``nodenet_access=pod``, the nodes are read through privileged
    pods that the playbook creates and deletes. The nodes need no SSH, Python or iptables. ``nodenet_pod_image``,
    ``nodenet_pod_namespace`` and ``nodenet_pod_deadline`` configure the pods.
bugfixes:
  - >-
    cluster inventory plugin - a value in ``compose`` that is no text, such as ``ansible_become`` with ``false``, was
    dropped silently. It now sets the variable.
