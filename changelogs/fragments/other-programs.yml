---
security_fixes:
  - >-
    Modules - A process without ``NET_ADMIN`` can no longer stop all updates of a node by taking the name of kube-proxy
    or Felix.
bugfixes:
  - >-
    Follow - An invalid Service or EndpointSlice no longer stops the updates of all other Services.
breaking_changes:
  - >-
    Roles - A plain name that stays in ``node_accept`` or ``nodenet_accept`` accepts only the loss for which it was first
    used. To accept all later losses, too, end it with ``*``.
