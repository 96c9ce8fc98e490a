# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the hosts that no pod of a node reaches. They can be the floating IPs of other nodes.

A network policy is no fault, so it is no stop, and it excuses other rules that drop the rest of the packets. It does
not excuse a blocked range, which drops all that the policy lets pass. A single port of UDP decides nothing if the CNI
treats it apart: Felix drops the port of VXLAN in the chain of each pod.
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress

from ...netfilter.errors import NetfilterError
from ...reconcile.family_rules import ASSUMED_LINK, DISPATCH_CHAINS
from ...trace.model.ranges import ANY, Ranges, only, single, subtract, union
from ...trace.model.values import network_ranges, protocol_number
from ..names import CIDR_BLOCK
from . import reasons
from .intended import Aim, CalicoEntries, ClientKind, IntendedConnection, unmapped
from .joint_traces import JointTraces
from .outcomes import GradedWay, WayGrade, is_of_tunnel
from .programs import is_of_policy
from .records import EffectKind, PodStop
from .traced_node import TracedNode

_UDP = single(protocol_number("udp"))


def pod_stops(traced: TracedNode, entries: CalicoEntries, traces: JointTraces) -> list[PodStop]:
    """Return the stops under the rules of ``traces``, which have these entries."""
    hosts = unmapped(entries, union(traced.links.to_hosts.values()))
    pools = union(map(network_ranges, entries.pools))
    clients = list(traced.links.pods_in(pools)) or list(traced.links.pods_in(ANY))
    ways: list[GradedWay] = []
    # The effects of the entries say that traces are missing.
    with suppress(NetfilterError):
        ways = [way for link, pods in clients if hosts for way in traces.ways(
            IntendedConnection(EffectKind.POOL, "", Aim.ENDS, ClientKind.PODS, link, pods, hosts))]
    return _stops_among([way for way in ways if not is_of_tunnel(way.branch)], entries, traced.rules.family)


def is_of_assumed_pod(way: GradedWay) -> bool:
    """Return whether packets are dropped only because their pod does not exist, so that Felix has no chain for it."""
    return way.connection.link == ASSUMED_LINK and DISPATCH_CHAINS in way.exchange.deciding_step.chain


def _stops_among(ways: list[GradedWay], entries: CalicoEntries, family: str) -> list[PodStop]:
    stopped: dict[tuple[str, bool], set[Ranges]] = defaultdict(set)
    reached: set[Ranges] = set()
    isolated: set[Ranges] = set()
    for way in ways:
        packets = way.packets
        if way.grade != WayGrade.HIT or not (step := way.exchange.deciding_step).table:
            reached.add(packets.destination)
        elif is_of_policy(step):
            if packets.protocol != _UDP or only(packets.destination_port) is None:
                isolated.add(packets.destination)
        elif not is_of_assumed_pod(way):
            stopped[reasons.of_stop(way.exchange, entries), step.chain.endswith(CIDR_BLOCK)].add(packets.destination)
    passing, excused = union(reached), union([*reached, *isolated])
    return [PodStop(family, destinations, reason) for (reason, is_range), parts in stopped.items()
            if (destinations := subtract(union(parts), passing if is_range else excused))]
