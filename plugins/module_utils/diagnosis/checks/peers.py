# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the way to the pods of each other node, and returns the facts that nodes are compared by."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ...finding import Code, Finding
from ...node_state.parts.neighbours import FDB, NEIGHBOURS
from ...node_state.parts.network import NETWORK
from ...trace.model.values import address_number
from ..cause import FAILS, NOT_DIAGNOSED, UNKNOWN, Cause
from ..check import Check, Hop
from ..pod_network.facts import MOST, PEER_FAULTS, POD_NETWORK_RISK, SIZES, TUNNEL_ENDS, Fault
from ..pod_network.objects import VXLAN, WIREGUARD
from ..pod_network.summaries import sizes, tunnel_ends
from ..pod_network.ways import Way, Ways, has_routes, ways_of
from ..summary import Fact
from ..view import NodeView

#: So many peers with the same kind of fault get a finding of their own. The others share one.
_NAMED = 3


def _of_family(view: NodeView) -> Iterator[Finding | Fact]:
    own = ways_of(view)
    # flannel publishes its address only when it has made its device.
    if not (view.pod_routes or own.pods or own.local_endpoints or (own.uses_flannel and own.published.is_ready)):
        # The CNI has not started yet.
        return
    ways = own.to_all_peers
    reported: dict[Cause, list[Way]] = {}
    for way in ways:
        if way.cause and _has_pods(view, way):
            reported.setdefault(way.cause, []).append(way)
    yield from _findings(own, reported)
    yield from (cause.finding(own.services_at(own.local_endpoints)) for cause in own.address_causes)
    if lacking := _lacking(view, ways):
        yield NOT_DIAGNOSED.finding(f"the entries of the tunnel are not checked without the node's {lacking}")
    faults = [Fault("", cause.code.name, cause.text) for cause in own.address_causes if cause.outcome == FAILS]
    faults += [Fault("" if way.is_general and way.cause in reported else way.peer, way.cause.code.name, way.cause.text,
                     "" if way.cause in reported else own.network_of(way))
               for way in sorted(ways, key=lambda way: (way.cause not in reported, way.peer < view.node_name, way.peer))
               if way.cause and way.cause.outcome == FAILS]
    yield Fact(PEER_FAULTS, list(dict.fromkeys(faults))[:MOST])
    yield Fact(TUNNEL_ENDS, tunnel_ends(own, ways))
    if mtus := sizes(own, ways):
        yield Fact(SIZES, mtus)


def _has_pods(view: NodeView, way: Way) -> bool:
    """Return whether pods are known to be at the end of a way. Without service rules for them, they may be gone."""
    if not (view.cluster.ports[view.family] and view.has_own_rules):
        return bool(way.endpoints)
    return any(view.is_programmed(address_number(address)) for address in way.endpoints)


def _findings(own: Ways, reported: Mapping[Cause, Sequence[Way]]) -> Iterator[Finding]:
    by_code: dict[Code, list[Cause]] = {}
    for cause in sorted(reported, key=lambda cause: cause.text):
        by_code.setdefault(cause.code, []).append(cause)
    for causes in by_code.values():
        groups = [[cause] for cause in causes] if len(causes) <= _NAMED else [causes]
        for group in groups:
            ways = [way for cause in group for way in reported[cause]]
            others = sorted({way.peer for way in ways} - {ways[0].peer}) if len(group) > 1 else []
            more = f" and {len(others) - _NAMED} more" if len(others) > _NAMED else ""
            text = group[0].text + (f". The same is true for {', '.join(others[:_NAMED])}{more}" if others else "")
            yield group[0]._replace(text=text).finding(
                own.services_at(address for way in ways for address in way.endpoints))


def _lacking(view: NodeView, ways: Sequence[Way]) -> str:
    uses_entries = any(way.tunnel and way.tunnel.kind == VXLAN for way in ways)
    return " and ".join(part.title for part in (NEIGHBOURS, FDB) if uses_entries and not view.state.has(part))


def _of_hop(hop: Hop) -> Iterator[Cause]:
    own = ways_of(hop.view)
    ways = list(own.of_hop(hop))
    yield from (way.cause._replace(in_reply=in_reply) for way, in_reply in ways if way.cause)
    yield from _detours(own, hop, ways)
    if any(way.tunnel or way.route.gateway for way, _in_reply in ways):
        yield from own.address_causes
    if lacking := _lacking(hop.view, [way for way, _in_reply in ways]):
        yield Cause(NOT_DIAGNOSED, f"the way through the tunnel is unknown without the node's {lacking}",
                    outcome=UNKNOWN, fix="Save the output of `ip -j neigh` and `bridge -j fdb`, too")


def _detours(own: Ways, hop: Hop, ways: Sequence[tuple[Way, bool]]) -> Iterator[Cause]:
    """Yield a cause if packets go to another node than the one on the traced path."""
    for way, in_reply in ways:
        traced, actual = hop.sender.node if in_reply and hop.sender else hop.next_node, own.next_nodes(way)
        if traced and actual and traced not in actual and not way.cause:
            text = (f"{'replies' if in_reply else 'requests'} go to {min(actual)}, not to {traced}. A node that sees "
                    "only one direction of a connection can drop it")
            yield Cause(POD_NETWORK_RISK, text, outcome=UNKNOWN, in_reply=in_reply)


def _coverage(hop: Hop) -> dict[str, bool]:
    own = ways_of(hop.view)
    kinds = {own.links[way.link].kind for way, _in_reply in own.of_hop(hop) if way.link}
    return {"the keys and peers of WireGuard": False} if WIREGUARD in kinds else {}


CHECK = Check("ways to other nodes", [NETWORK], of_family=_of_family, of_hop=_of_hop, coverage=_coverage,
              applies=has_routes, needs_pod_routes=False, needs_services=False)
