---
breaking_changes:
  - Modules - A task fails before it writes, also in check mode, if a misspelling that it recognises would remove or
    redirect a rule of the node. This applies to inline objects and to files, and to the name of a pod that the export
    lacks while its floating IP leads to a pod that runs. Earlier releases warned and removed the rule. Correct the
    input, or set ``allow_empty`` to write it as it is.
  - All (can change rules) - Hand-written objects get two more defaults of the API server. A port of an EndpointSlice
    without a name has the empty name, and is no longer ignored. A Service with two ``clusterIPs`` and without
    ``ipFamilies`` gets rules in both families.
minor_changes:
  - Modules - Values inside entries and objects get Ansible's conversions, so that ``"yes"`` is true and ``"8080"`` is a
    number.
  - Modules - ``floating_ip`` removes a single floating IP by its ``external`` address alone.
  - Modules - More misspellings get a warning, such as those of short keys and kinds, of ``ipMode``, of the name of a
    node, and in one of several EndpointSlices of a Service.
