minor_changes:
  - >-
    Change windows - In a preview, pods follow the template of any workload: they get its labels, ports and replicas.
    A new workload gets placeholder pods, and a deleted one has none. ``Endpoints`` objects are mirrored.
  - >-
    Change windows - A preview warns if a Service fails only during a rollout, if its pods do not declare its target
    port, or if a new Service gets no endpoints. A headless Service that loses its endpoints is a loss.
breaking_changes:
  - >-
    Change windows - A preview now evaluates workloads and ``Endpoints`` objects, so a change of them can be a refused
    loss. A workload in the same namespace no longer excuses a new Service that does not select its pods. With the API
    as the source, a changed workload needs the verb ``list`` for ``pods``; without it, the result is unknown.
