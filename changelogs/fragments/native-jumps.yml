---
bugfixes:
  - >-
    Audits and ``explain`` no longer leave out a pod only because it has the label ``nodenet.metal/run``. They leave out
    only the pods that ``nodenet_access`` creates.
  - >-
    Removal and rollback no longer fail if a native nft rule in a built-in chain, or its verdict map, leads to a chain
    such as ``KUBE-SERVICES``. The rule stays, and the chain is emptied with a warning. A native jump without conditions
    and without a counter is no longer deleted.
  - >-
    The Calico modules can be removed while a foreign rule leads to a shared chain of iptables, such as
    ``cali-POSTROUTING``. The chain is emptied with a warning.
  - >-
    Native nft rules are evaluated in a support bundle that has one file for each table of iptables.
