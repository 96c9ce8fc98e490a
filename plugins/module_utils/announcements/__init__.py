# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Makes a node answer ARP and neighbour discovery for an address that it does not have, as its only holder.

For example, node1 has 192.0.2.11/24 on eth0 and the pod ``mail-0``. A mapping gives that pod the floating IP
192.0.2.25 with ``announce: true``. The router of the subnet sends packets for that address to the MAC that it has heard
last.

1. Review. node1 asks on eth0 who has 192.0.2.25 (``link_answers.py``), and reports a ``LinkAnswer``. The controller
   joins those of all nodes (``fleet_answers.py``). A printer that answers is a conflict. A node that gives the address
   up in the same run is none.
2. Write. The rules of the mapping list the address in a set, and ``plan.py`` compares that with what the kernel has
   (``state.py``). After the rules, it adds a proxy entry on eth0 (``proxy_entries.py``), and broadcasts a claim:
   "192.0.2.25 is at the MAC of node1" (``neighbour_discovery.py``). A file in ``/run`` remembers the address, because a
   flush removes the set (``noted_addresses.py``).
3. Hold. The service for pods repeats the claim for five seconds, and then once a minute (``holder.py``). If eth0 goes
   down, the kernel deletes the proxy entry, and the holder adds it again when the link returns.
4. Move. node1 is cut off from the API server, and ``mail-0`` starts again on node2. node2 writes the rules, but node1
   still answers (``other_holders.py``), so node2 gives way (``giving_way.py``). It asks every two seconds
   (``rivals.py``), and claims the address when node1 has fallen silent.
5. Withdraw. When its pod is gone, node1 deletes the proxy entry before the rules. It then asks the next holder for a
   claim, so that the router does not keep the MAC of node1.
6. Audit. node2 asks whether a second machine answers. It cannot ask itself, so the other nodes ask for 192.0.2.25, and
   the controller joins what they have heard (``fleet_answers.py``).

The addresses of egress entries are announced in the same way. This package knows no options, objects or locks, and
judges no harm. Its users are ``reconcile/own_table/dataplane.py``, ``agent/follow/held_addresses.py``,
``detectors/answered_addresses.py`` and ``audit/link_answers.py``. This file imports nothing, so each user loads only
its part.
"""
