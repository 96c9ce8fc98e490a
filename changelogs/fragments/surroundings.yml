---
minor_changes:
  - Input - kube-proxy's configuration is also read from a ``KubeProxyConfiguration``, and from any key of its ConfigMap.
    Pools of an Installation and floating IPs of a workload that give no rules get a warning.
  - Modules - a warning names a saved firewall that has a copy of the rules.
bugfixes:
  - Input - a malformed annotation ``floatingIPs`` affects only its pod, and a port of an EndpointSlice that is out of
    range only its Service. Warnings no longer depend on the number of files.
  - Modules - ``calico_masq`` deletes unanswered UDP flows that began without masquerading.
  - Modules - ``nftablesMarkMask`` counts with ``Auto`` from Calico 3.32.4 on.
  - Change windows - a preview compares each Gateway alone, and leaves out the routes of a service mesh.
