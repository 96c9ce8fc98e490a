# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the MTUs on the way between pods: pod, bridge, tunnel, uplink, and the uplink of the other node.

``explain`` uses the same functions. Small packets pass in any case, so it never answers No because of an MTU.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from ....module_utils.diagnosis.cause import UNCERTAIN, Cause, Status
from ....module_utils.diagnosis.pod_network.facts import SIZES, Exit, Sizes
from ....module_utils.finding import BROKEN, WARNING, Code, Finding
from ....module_utils.netfilter.model import FAMILIES
from .check import AcrossCheck, Summaries
from .tunnel_ends import about_pods, read_ends

LARGE_PACKETS_LOST = Code(
    "large-packets-lost", BROKEN, "pods send packets that a link on their way cannot carry, and are not told so. "
    "Connections start, and hang when they carry more data",
    "Give all nodes of a network the same MTU. Set that of the pods to it, minus 50 bytes for VXLAN or 20 for IP in IP")
MTU_TOO_LARGE = Code(
    "mtu-too-large", WARNING, "large packets of pods depend on fragmentation or on ICMP errors, because a later link "
    "has a smaller MTU", "Lower the MTU in the configuration of the CNI, and restart the pods")

#: A link takes frames that exceed its MTU by the size of a VLAN tag.
_TOLERANCE = 4


def read_sizes(summaries: Summaries, family: str) -> dict[str, Sizes]:
    """Return the MTUs by node."""
    def from_json(row: Any) -> Sizes:
        sizes = Sizes(*row)
        return sizes._replace(exits=[Exit(*way_out) for way_out in sizes.exits])

    return summaries.facts(SIZES, family, from_json)


def own_causes(sizes: Sizes, peer_pod_mtu: int) -> Iterator[Cause]:
    """Yield what the large packets of a node's pods meet on that node. ``peer_pod_mtu``: 0 if it is unknown."""
    pods = f"pods have the MTU {sizes.pod_mtu}"
    if sizes.bridge:
        yield Cause(MTU_TOO_LARGE, f"{pods}, but their bridge {sizes.bridge} has {sizes.bridge_mtu}",
                    outcome=Status.UNKNOWN)
    for way_out in sizes.exits:
        inner = min(sizes.pod_mtu, way_out.mtu)
        if way_out.mtu < sizes.pod_mtu:
            text = f"{pods}, but the way to other nodes through {way_out.link} has {way_out.mtu}"
            if not sizes.icmp_stop:
                yield Cause(MTU_TOO_LARGE, text, outcome=Status.WORKS)
            else:
                # TCP sends no more than the smaller end has announced.
                is_lost = sizes.is_certain and peer_pod_mtu > way_out.mtu
                yield Cause(LARGE_PACKETS_LOST if is_lost else MTU_TOO_LARGE,
                            f"{text}. The ICMP errors that tell them so {sizes.icmp_stop}",
                            outcome=Status.WORKS if is_lost else Status.UNKNOWN)
        elif 0 < way_out.uplink_mtu < inner + way_out.overhead:
            # A VLAN whose parent has the full size limits only what this node sends, and the node knows that limit.
            code = UNCERTAIN if way_out.accepted_mtu >= inner + way_out.overhead else MTU_TOO_LARGE
            yield Cause(code, f"{pods}, and the tunnel {way_out.link} adds {way_out.overhead} bytes, but "
                              f"{way_out.uplink} has the MTU {way_out.uplink_mtu}", outcome=Status.WORKS)


def arrival_cause(sender: Sizes, name: str, receiver: Sizes) -> Cause | None:
    """Return a cause if the full-sized packets of a node are too large for the node ``name`` in the same network."""
    for way_out in sender.exits:
        size = _frame_size(sender, way_out, receiver.pod_mtu)
        for way_in in receiver.exits:
            accepted = max(way_in.uplink_mtu, way_in.accepted_mtu)
            if way_in.segment == way_out.segment != "" and 0 < accepted < size - _TOLERANCE:
                return Cause(LARGE_PACKETS_LOST, f"{way_in.uplink} of {name} has the MTU {way_in.uplink_mtu}, but "
                             f"other nodes in {way_in.segment} send packets of {size} bytes to its pods",
                             outcome=Status.WORKS)
    return None


def largest_senders(sizes: Mapping[str, Sizes]) -> dict[str, Sizes]:
    """Return for each network of nodes the MTUs of the node that sends the largest packets."""
    frames = [(way_out.segment, _frame_size(own, way_out, own.pod_mtu), own)
              for own in sizes.values() for way_out in own.exits]
    return {segment: own for segment, _size, own in sorted(frames, key=lambda frame: frame[:2])}


def _frame_size(sender: Sizes, way_out: Exit, peer_pod_mtu: int) -> int:
    return min(min(sender.pod_mtu, peer_pod_mtu, way_out.mtu) + way_out.overhead, way_out.uplink_mtu)


def _run(summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    for family in FAMILIES:
        sizes, ends = read_sizes(summaries, family), read_ends(summaries, family)
        senders = largest_senders(sizes)
        largest = sorted(sizes, key=lambda node: -sizes[node].pod_mtu)[:2]
        for node, own in sizes.items():
            lost = [cause for way_in in own.exits if (cause := arrival_cause(senders[way_in.segment], node, own))]
            peer_pod_mtu = next((sizes[peer].pod_mtu for peer in largest if peer != node), 0)
            yield from ((node, about_pods(cause, ends[node])) for cause in lost or own_causes(own, peer_pod_mtu))


CHECK = AcrossCheck("MTUs", _run)
