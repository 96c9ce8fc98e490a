---
minor_changes:
  - Change windows - ``node_expect`` accepts a network in ``from`` and ``to``, ``NODE:PORT``, ``nodes:PORT`` and
    headless Services.
  - Change windows - An expectation that is not met names its client and the pool, blocked range or setting that
    decides, and reports unknown names in ``via``.
breaking_changes:
  - Change windows - Expectations are checked more strictly, so run a review and read its ``UNMET`` lines. For a Service
    with the traffic policy ``Local``, set ``frontend`` to ``load_balancer`` unless each node has an endpoint.
bugfixes:
  - Change windows - An expectation is met only if its connections also pass the tunnel and the receiving node.
  - Change windows - A port or frontend that vanishes breaks its expectation, and so does the policy ``Local`` without a
    pod on a host of ``via``.
  - Change windows - A forbidden connection counts as blocked only if its request is dropped or rejected at each address
    and uplink, or if its Service is not exposed.
  - Change windows - Pods that are gone or not ready, and disabled pools, no longer stop a first write or a repair after
    a flush.
