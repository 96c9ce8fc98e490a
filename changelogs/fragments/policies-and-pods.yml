---
minor_changes:
  - >-
    verify, explain - a denial names Calico's tier, the host endpoint, and ``preDNAT``, ``doNotTrack`` or
    ``applyOnForward``. ``explain`` prints the destination and port that the policy saw, and where a rule can allow the
    connection. The comments of kube-router 2.11 are read.
  - verify - the warning ``host-policy`` reports a policy for a host endpoint that cuts the node's pods off.
  - verify, explain - ``felix-unhealthy`` names the policy or rule that blocks Felix's health port on localhost.
  - verify, explain - listeners are read from ``/proc`` if the kernel lacks socket diagnostics.
bugfixes:
  - verify, explain - a drop in a chain such as ``SITE-POLICY`` is ``blocked``, unless a policy engine owns the chain.
  - verify - a label or a policy that changes during the audit no longer causes ``set-lacks-pod``.
  - verify - a ready pod that listens on no port is a note, and the ``targetPort`` of a headless Service is ignored.
  - explain - without a node's routes, ``dns-denied`` no longer names the policy of another pod.
