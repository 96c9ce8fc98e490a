---
minor_changes:
  - >-
    ``verify``, ``explain`` and ``packet_trace`` read links, routes, routing rules, neighbours and the FDB from the
    saved output of ``ip -j`` and ``bridge -j``. ``docs/files.md`` has the commands. With incomplete files, routes are
    not checked, and the result names the missing command.
  - >-
    ``collect`` also stores the state of links, tunnels, neighbours and the FDB. Earlier releases cannot read the new
    archives. Earlier archives can still be read.
bugfixes:
  - A trace no longer delivers packets over a link that is down or has no carrier. The new finding is ``link-down``.
  - >-
    A trace is open if it meets a route with ``encap``, ``tos`` or ``from``, a VRF, a tc filter, an XDP program, a link
    of an unknown kind, or a chain on a link below a VLAN, macvlan or bond. Before, these were ignored.
  - A trace follows routes with next hop objects if ``net.ipv4.nexthop_compat_mode`` is 0.
  - A trace translates node ports on all addresses of a local network (``ip route add local``).
  - With a saved ``ip addr``, rules for the interface of a VPN are no longer blamed for traffic between local pods.
  - A trace follows the marks of iptables in a saved ``nft list ruleset``, and asks for ``iptables-save``.
  - >-
    An archive with objects and no rules, such as that of must-gather, is ``not compared`` instead of ``failed``. Kinds
    of other API groups are no longer taken for typing errors.
