---
minor_changes:
  - >-
    Change windows - ``nodenet_refuse``, ``node_refuse`` and the modules' ``refuse`` accept ``losses``. It refuses exactly
    the changes that the summary shows in red. With it, ``plan`` and previews fail after they have written their reports.
    The generated CI job of the preview uses it. In a job that you already have, replace ``dropped`` and ``rejected``.
  - >-
    Change windows - A line of the summary names the Service and what has changed, such as ``port 80 → 8000``, and then
    what follows for clients. A page draws a flow only if it has few frontends and several receivers.
breaking_changes:
  - >-
    Change windows - A strict window refuses each loss that its plan did not show, also one in which connections are no
    longer translated or masqueraded. It no longer refuses dropped or rejected connections that could not work before.
    To refuse those, add ``dropped`` and ``rejected`` to ``nodenet_refuse``. ``plan.json`` has the format 5.
bugfixes:
  - >-
    Change windows - The summary no longer misses the loss of one family if both lose masquerading, a new pool that
    covers the network of the nodes, an endpoint that pods reach without masquerading, and a floating IP whose pod is on
    another node. With ``nodenet_current_endpoints``, it also shows the losses of moved endpoints.
  - >-
    Change windows - The summary no longer invents losses of Services when a pool is renumbered, or when a range is no
    longer blocked, and does not list ``enabled`` of ``floating_ip`` unless somebody has set it.
  - >-
    Modules - Check mode compares all connections if one floating IP among many changes, and its memory no longer grows
    with the square of the pools on nftables.
