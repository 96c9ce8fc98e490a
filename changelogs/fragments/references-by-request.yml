---
bugfixes:
  - >-
    Change windows (preview) - a host name and path that lose their working backend are a loss, whichever Ingress or
    route serves them. This includes a deleted Ingress, a faulty move to the Gateway API, the weight 0, a missing
    ReferenceGrant and a missing listener. To remove a host name on purpose, accept the name of its Service.
  - >-
    Change windows (preview) - the effect is unknown if other policies select the pods behind a Service, as after a
    workload is renamed, or if a Service loses the label of its ServiceMonitor.
  - >-
    Change windows (preview) - a webhook with ``failurePolicy: Ignore`` that loses its backend gets a warning, and is no
    loss.
