---
bugfixes:
  - >-
    Change windows (preview) - a Service that the export has and the base lacks never counts as deleted. One more pod
    than ``replicas`` could let an outage of such a Service pass. An old export can cause a false alarm instead, which
    says how to renew it.
  - >-
    Change windows (preview) - a Service that has endpoints in the export, but none by the manifests of the base, can be
    lost. An example is a workload with ``replicas`` 0 that was scaled up by hand.
  - >-
    Change windows (preview) - an IP pool inside another one is not reported for Calico 3.32.3, 3.33.0 and later
    versions, which do not crash on it.
  - >-
    Change windows (preview) - a line below ``REFUSED`` names only the files that change its Service, pool, range or
    floating IP.
  - >-
    Change windows (preview) - deleting a whole directory of manifests deletes its objects, and is no error. If the CI
    job renders the manifests with a command, write the job again with ``molecule_init``.
