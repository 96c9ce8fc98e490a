---
breaking_changes:
  - >-
    Follow - The follower opens kube-proxy's ports 10256 and 10249 only on a node whose Services it follows. Beside a
    kube-proxy that had ended, it told load balancers that the node was healthy. To monitor such a follower, set
    ``follow_healthz_bind_address`` and ``follow_metrics_bind_address`` to other ports.
