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
  - >-
    All (can change rules) - If the export has Nodes, a host that is none of them gets no rules, sysctls, packages,
    units or follower. Its result is ``skipped``, and a run fails if it skips all its hosts. For a node that has not
    joined yet, write out its name in ``node_name``; the template ``{{ inventory_hostname }}`` is not enough. A module's
    own task needs any ``node_name``. Clean a host that has got rules by mistake with ``metal.nodenet.remove``.
    ``nodenet_strict`` no longer refuses a run because of such a host.
  - >-
    All (can change rules) - A host whose names fit no Node is now the Node whose main address one of its interfaces
    has. It used to get the rules of a node without pods. Set ``node_name`` to choose another name.
