---
bugfixes:
  - >-
    Diagnosis - On a node where ``nodenet-follow`` has replaced kube-proxy, ``verify``, ``collect`` and ``explain``
    report a follower that is stopped, has outdated objects or cannot update the rules as ``agent-gone``, with its
    cause. Stale rules on such a node no longer blame kube-proxy. The nodes in an archive of ``collect`` have format 6.
