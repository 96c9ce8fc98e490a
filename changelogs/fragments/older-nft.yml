---
bugfixes:
  - >-
    Modules - on a node with nft 1.1.2 or later, as on Debian 13, the sets and maps in nftables no longer crash nft 1.0.6
    in the images of kube-proxy and Calico. That stopped a running kube-proxy, and it could not take a node back. The next
    run repairs the sets of earlier releases without a gap for packets, and reports that as a change.
breaking_changes:
  - >-
    Modules - with nft 1.1.2 or later, a task that creates sets or maps in nftables needs a private network namespace. If
    it lacks ``CAP_SYS_ADMIN``, or ``user.max_net_namespaces`` is 0, it fails before it writes, and check mode warns.
