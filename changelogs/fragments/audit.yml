---
minor_changes:
  - >-
    playbook verify - prints a verdict for each group of equal nodes and names the services that differ, with the common
    cause first. It compares Calico's rules only if the cluster has Calico.
  - >-
    playbook verify - is right while the cluster changes: rules may match any state of the last
    ``nodenet_recheck_delay`` seconds. Allow its user the verb ``watch`` beside ``list``.
  - >-
    playbook verify - runs one module on each node and leaves no file there. It writes its findings to ``verify.json``,
    and audits saved files of nftables mode. The new playbook merge_reports combines the slices of a job.
  - >-
    modules that change rules - the new result ``differences`` names what is missing, changed, left over or stale.
bugfixes:
  - Calico modules - recognise the process of Felix 3.33, and do not write beside it without ``takeover``.
  - >-
    playbook verify - names a wrong ``--hostname-override``, a flush of one address family, and the last sync of
    kube-proxy 1.33 and newer. A node on which Cilium replaces kube-proxy is ``not compared``.
  - kube_nat_chains - ``state=gathered`` returns the tables of a node in nftables mode.
