---
minor_changes:
  - >-
    Roles (review) - If a run takes the Services from kube-proxy or leaves them to it, the summary of the role and of
    ``plan`` begins with that, and names ``node_kube_nat``. In ``plan.json``, the entry has the kind
    ``writer of Services``.
  - Molecule - ``review.md`` begins with a warning if the change sets or loses ``node_kube_nat`` with the value false.
bugfixes:
  - >-
    Molecule - The base has kube-proxy's rules where its own variables keep kube-proxy. A change that took the Services
    over showed all of them as new, and their expectations as repaired.
  - >-
    Roles (review) - A sysctl is said to repair an expectation only if it concerns forwarding or bridges in that address
    family, and if the node has stopped the packets before.
  - >-
    Diagnosis (verify) - If a floating IP names a pod, a live audit reports differing rules. The node only got the
    verdict ``failed``, without a cause.
