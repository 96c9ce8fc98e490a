minor_changes:
  - Diagnosis (verify) - the audit compares ``node_egress`` and the keys ``announce``, ``outgoing`` and ``ports`` of floating IPs, also in
    archives of ``collect``. The new codes are ``egress-address-lost`` and ``own-rules-not-compared``.
  - Diagnosis (explain) - the answer names the egress entry or the floating IP that gives a pod its source (``source-of-entry``), and a port
    that ``ports`` closes (``port-closed``).
