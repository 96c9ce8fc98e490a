---
breaking_changes:
  - >-
    Diagnosis (verify) - a node is ``broken`` if no rule leads a host port to its running pod, as after a flush. To
    accept that, add ``host-port-missing`` to ``nodenet_ignore``.
  - >-
    Diagnosis (verify) - with ``node_kube_nat`` set to false, the rules of a kube-proxy that is down are compared, so
    the audit fails if they are stale or flushed. With correct rules, it is the warning ``agent-gone``.
minor_changes:
  - >-
    Diagnosis (verify) - in IPVS mode, whole Services that a node lacks or still has are ``stale``, as in the other
    modes. They were ``missing`` or ``left-over``.
bugfixes:
  - >-
    Diagnosis (verify) - an export that is older than the rules of an up-to-date kube-proxy no longer fails the audit.
    The warning ``export-old`` names the Services that were not compared. For a floating IP that the follower has moved,
    the warning is ``pod-moved``.
  - >-
    Diagnosis (verify) - with ``node_kube_nat`` set to false, an export without Services passes again, with a note.
  - >-
    Diagnosis (verify) - a node whose Services are not compared was ``broken`` if its only pod was an endpoint.
