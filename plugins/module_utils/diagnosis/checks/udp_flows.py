# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds UDP flows in the connection tracking table that lead to no endpoint of their service."""

from __future__ import annotations

from collections.abc import Iterator

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.cause import WORKS, Cause
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.check import Check, Hop
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.frontends import EXTERNAL_KINDS
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import NodeView
from ansible_collections.metal.nodenet.plugins.module_utils.finding import BROKEN, WARNING, Code, Finding
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.flows import UDP_FLOWS, UdpFlows
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import contains, single
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import address_number

_DELETE = "Delete the flows: conntrack -D -p udp --orig-dst ADDRESS"
DEAD_FLOWS = Code("dead-flows", BROKEN,
                  "unanswered UDP flows lead to an address that is not an endpoint of the service", _DELETE)
OLD_FLOWS = Code("old-flows", WARNING, "UDP flows lead to an address that is not an endpoint of the service, but were "
                 "answered once, so their clients may no longer use them", _DELETE)

_TEXT = "UDP flows in the conntrack table lead to addresses that are no endpoints"
#: By whether the flows were answered. A new flow is not affected.
_CAUSES = {False: Cause(DEAD_FLOWS, f"unanswered {_TEXT}", outcome=WORKS), True: Cause(OLD_FLOWS, _TEXT, outcome=WORKS)}


def _of_family(view: NodeView) -> Iterator[Finding]:
    services: dict[Cause, set[str]] = {}
    for name, flows in _stale_flows(view):
        services.setdefault(_CAUSES[flows.answered], set()).add(name)
    return (cause.finding(sorted(names)) for cause, names in services.items())


def _of_hop(hop: Hop) -> Iterator[Cause]:
    for _name, flows in _stale_flows(hop.view):
        if (single(address_number(flows.address)), single(flows.port)) == (
                hop.sent.destination, hop.sent.destination_port):
            yield _CAUSES[flows.answered]._replace(fix=_DELETE.replace("ADDRESS", flows.address))


def _stale_flows(view: NodeView) -> Iterator[tuple[str, UdpFlows]]:
    """Yield the flows with the name of their service port."""
    if not view.mode.translates_with_rules:
        return
    frontends = {}
    for port, endpoints in zip(view.services.ports, view.services.endpoints):
        if port.key.protocol == "udp" and not view.is_changing(port) and any(endpoint.ready for endpoint in endpoints):
            addresses = {address_number(endpoint.ip) for endpoint in endpoints}
            frontends.update({(address, number): (port.name, addresses)
                              for kind, address, number in view.frontends(port) if kind not in EXTERNAL_KINDS})
    for flows in view.state.read(UDP_FLOWS[view.family]) if frontends else ():
        name, valid = frontends.get((address_number(flows.address), flows.port), ("", set()))
        receiver = address_number(flows.target)
        # A proxy on the node may take the flows. If the rules differ from the cluster, the flows follow the rules.
        if name and receiver not in valid and not contains(view.rules.local, receiver) and (
                not view.is_programmed(receiver) and any(map(view.is_programmed, valid))):
            yield name, flows


def _has_udp(view: NodeView) -> bool:
    return any(port.key.protocol == "udp" for port in view.services.ports)


CHECK = Check("UDP flows", [UDP_FLOWS], of_family=_of_family, of_hop=_of_hop, applies=_has_udp)
