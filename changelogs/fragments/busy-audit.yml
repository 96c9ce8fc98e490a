---
minor_changes:
  - >-
    On a cluster that changes, the nodes compare their rules themselves, as on a quiet cluster. The controller only
    checks the services that have changed during the request, so its time for each host no longer grows with the
    cluster.
