---
bugfixes:
  - >-
    An audit no longer reports a healthy kube-proxy as stale if the controller's connections to the API server go
    silent, or if the server's cache lags. It first confirms that it knows all changes of the cluster.
  - >-
    If the API server fails during an audit, a node whose rules differ is now ``failed`` instead of ``differs``,
    because it may only be ahead of the controller.
  - >-
    Like kubectl, the controller repeats a request up to 10 times if the API server answers 429 with ``Retry-After``,
    and does not use ``HTTPS_PROXY`` for a server on a loopback address.
  - >-
    The service that follows the cluster also reads ServiceCIDRs from the API version ``v1beta1``, as snapshots do.
