---
minor_changes:
  - >-
    A kube-proxy or Felix that is newer than any recorded version gets the note ``not-recorded`` instead of a warning.
    Chains, sets and rules that it may have added are no drift. The note ``unknown-additions`` names them. Beside such
    additions of an unsupported version, a module writes only with ``takeover: true``.
  - >-
    nftables_readiness - knows that TCP node ports stay on ``127.0.0.1`` if the feature gate
    ``KubeProxyNFTablesLocalhostNodePorts`` is on and ``nodePortAddresses`` has ``localhost``.
bugfixes:
  - >-
    kube_nat_chains - in nftables mode, the map and the chains of the feature gate
    ``KubeProxyNFTablesLocalhostNodePorts`` are computed and no longer reported as left over. The gate is on by default
    in kube-proxy 1.38, so a new node with that version gets them. Existing tables get them only if a running kube-proxy
    has the gate.
  - kube_nat_chains - no warning about ``nodeport_addresses`` if the ConfigMap has ``primary`` beside other values.
