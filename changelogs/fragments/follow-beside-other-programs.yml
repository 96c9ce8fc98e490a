---
bugfixes:
  - >-
    follow - when kube-proxy starts, also after ``kubeadm upgrade``, the service closes the health check node ports and
    the ports 10256 and 10249, and opens them again when kube-proxy has ended. Before, a ``healthCheckNodePort`` stayed
    closed after the return to kube-proxy until a Service changed. The documented steps now remove the node selector.
  - >-
    follow, the healer and the restore after a reboot keep writing to the iptables backend of the last apply, and warn,
    if the other backend has ``KUBE-`` or ``cali-`` chains. Modules accept such chains if they are empty and unused.
  - >-
    A rule that ``nft`` has added to a table of iptables, such as ``ip filter``, no longer stops the modules, rollbacks,
    follow, the healer and the restore after a reboot. They read the table chain by chain, keep the rule, and warn.
