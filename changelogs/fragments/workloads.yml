---
minor_changes:
  - >-
    verify and explain tell why a Service does not work: its selector matches no pod, its pods are not ready, its
    ``targetPort`` is wrong, or the program listens only on loopback. They read the listeners in the namespaces of the
    pods, and ask each ``healthCheckNodePort``.
  - >-
    Audits and explain read Pods, Namespaces and network policies, and the archive of collect has them without
    commands and variables. Without the right to list a kind, a note says that it was not checked. docs/security.md has
    the new role.
  - cluster_snapshot - the option ``workloads`` keeps Pods, Namespaces and policies for ``node_audit``.
