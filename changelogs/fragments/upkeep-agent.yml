---
minor_changes:
  - Modules - ``node_agent`` returns ``launcher`` for your own systemd units. Its result ``python`` names ``python3`` if
    that is the same interpreter.
bugfixes:
  - Roles - The units for restoring, healing, guards and ``nodenet-follow`` find a Python at each start, so they survive
    an upgrade of the distribution. Run the roles ``node`` and ``follow`` once before such an upgrade. The units log with
    the identifier ``nodenet``.
  - Follow - The steps back to kube-proxy keep what restores masquerading and floating IPs. A removal of the node agent
    warns if it has such configurations.
  - Follow - A kind of Calico that the cluster has never had no longer counts as outdated.
  - Follow - An export in which only pods have moved is no change for Calico modules with inline data.
  - Modules - ``calico_host_ips`` neither adds nor removes the link-local addresses of veths on a bridge, so a replaced
    pod is no change and voids no plan.
