---
minor_changes:
  - >-
    Audits, ``explain``, ``collect``, ``packet_trace`` and the readiness report find ``iptables-save``, ``nft`` and
    ``ipset`` in k3s, MicroK8s and the containers of kube-proxy and Felix, if the node's own are missing or too old.
    They no longer need ``nsenter``. Runs that write still need these commands on the node.
bugfixes:
  - >-
    k3s and kubelite count as kube-proxy in an audit only while they run it. A k3s node with ``--disable-kube-proxy``
    and Cilium is now ``not compared`` instead of ``differs``.
  - k3s is also recognised if it has started itself again, as it does with a log file.
  - An ``nft`` that lacks a library is an error. Its message was taken for that of a missing table.
  - An audit has a note if the legacy backend of iptables has tables, but no command can read them.
