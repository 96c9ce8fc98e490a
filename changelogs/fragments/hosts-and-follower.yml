---
breaking_changes:
  - >-
    Follow - The follower opens kube-proxy's ports 10256 and 10249 only on a node whose Services it follows. Beside a
    kube-proxy that had ended, it told load balancers that the node was healthy. To monitor such a follower, set
    ``follow_healthz_bind_address`` and ``follow_metrics_bind_address`` to other ports.
  - >-
    Follow - The role ``follow`` needs ``follow_token``, and never copies the credentials of your kubeconfig to a node.
    If you have used the role without a token, run it on all these nodes with one, or run the playbook
    ``metal.nodenet.follow``. Both delete the copies. Then replace the credentials of that kubeconfig, because root on
    each node could read them.
