---
bugfixes:
  - Diagnosis (explain) - a risk that nothing has confirmed, such as pods that are not masqueraded, is printed as ``Check`` and has no
    fix. A rule that real packets have passed is no cause.
  - Diagnosis (explain) - if a NetworkPolicy allows a connection that the rules of its engine drop, the answer says so. It says that no
    policy allows a connection only if the objects show that.
  - Diagnosis (explain) - a missing route no longer gets the advice to allow a port. If a pod lacks the target port, the fix also names
    the selector of the Service.
  - Diagnosis (explain) - if a request has left the last interface that was watched, the answer says that the request or its reply is lost.
  - Diagnosis (explain) - the prediction for a client outside the cluster begins at the node that has seen its packets, and an address
    that a node has is no longer called a host outside the cluster.
