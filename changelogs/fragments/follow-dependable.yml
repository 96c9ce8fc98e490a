---
minor_changes:
  - playbook follow - creates a service account that can only read, and installs the role follow with its token.
  - >-
    role follow - new variables ``follow_token``, ``follow_check_credentials``, ``follow_conntrack_timeouts``,
    ``follow_loss_confirmation_period`` and ``follow_service_manager``. Invalid options are refused before any change.
  - >-
    role follow - answers all HTTP methods and ``/proxyMode``, serves ``0.0.0.0`` over IPv6 too, and waits for a busy
    port. Metrics keep their names, and get kube-proxy's label ``ip_family`` for version 1.33 and later.
  - role follow - a single change is applied sooner, and Pods are not watched while floating IPs are disabled.
security_fixes:
  - >-
    role follow - warns if the credentials for the nodes can write to the cluster. The commands that were documented
    left the administrator's key in ``follow.kubeconfig``, readable by all users. Delete that file.
  - role follow, filter api_access - messages about an invalid token or kubeconfig no longer quote credentials.
  - role follow - idle connections to a health port no longer stop updates.
bugfixes:
  - >-
    role follow - after a restart, a list is compared with the objects that were followed last. A loss that further
    lists confirm is applied after 60 seconds. Until then, ``/healthz`` answers 503, as it does without any list.
  - >-
    role follow - leaves an API server that hangs or answers 429 or 5xx, obeys ``Retry-After``, and backs off if a watch
    keeps failing.
  - role follow - repairs a flush before the first list, keeps its deleted Node, and ignores the taints of other Nodes.
  - role follow - in iptables mode, memory no longer grows with each changed endpoint.
  - role follow - writes the configuration also on a node without systemd.
