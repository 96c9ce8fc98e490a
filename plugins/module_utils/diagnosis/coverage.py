# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What rules and routes do not prove about a connection. A Yes of ``explain`` names these, unless a check covers them.

Each text completes "Not checked:". ``{node}`` stands for the nodes that it concerns.
"""

from __future__ import annotations

LISTENER = "the listener"
NETWORK_BETWEEN = "the network between the nodes"
LARGE_PACKETS = "large packets"
INSIDE_OF_PODS = "the rules, routes and neighbour entries inside the pods on {node}"
#: What a real connection leaves open if its destination is a pod that was not traced.
SIDECAR = "whether a sidecar has answered instead of the pod's program"
#: For a source and for a destination outside the cluster.
CLIENT_NETWORK = "the network between the client and {node}"
BEHIND_NODE = "everything behind {node}"
ANNOUNCEMENT = "that the address is announced to the client by ARP or BGP"
