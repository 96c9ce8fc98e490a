# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds UDP flows in the connection tracking table that lead to no endpoint of their service."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ...finding import BROKEN, WARNING, Code, Finding
from ...node_state.parts.flows import UDP_FLOWS, UdpFlows
from ...trace.model.ranges import contains, single
from ...trace.model.values import address_number, protocol_number
from ..cause import Cause, Status
from ..check import Check, Hop
from ..frontends import CLUSTER_IP, EXTERNAL_KINDS
from ..view import NodeView

_COMMAND = "Delete the flows: conntrack -D -p udp --orig-dst {} --orig-port-dst {} --reply-src {}"
_DELETE = _COMMAND.format("ADDRESS", "PORT", "OLD_ENDPOINT")
DEAD_FLOWS = Code("dead-flows", BROKEN,
                  "unanswered UDP flows of a service or a host port do not lead to one of its pods", _DELETE)
OLD_FLOWS = Code("old-flows", WARNING, "UDP flows lead to an address that is not an endpoint of the service, but were "
                 "answered once, so their clients may no longer use them", _DELETE)


class StaleFlows(NamedTuple):
    """Flows that do not lead where new ones do."""

    #: The service port or host port.
    subject: str
    flows: UdpFlows
    cause: Cause


def findings_of(stale: Iterable[StaleFlows]) -> Iterator[Finding]:
    """Yield one finding for each cause."""
    subjects: dict[Cause, set[str]] = {}
    for subject, _flows, cause in stale:
        subjects.setdefault(cause, set()).add(subject)
    return (cause.finding(sorted(names)) for cause, names in subjects.items())


def _stale_flows(view: NodeView) -> Iterator[StaleFlows]:
    if not view.mode.translates_with_rules:
        return
    frontends = {}
    for port, endpoints in zip(view.services.ports, view.services.endpoints):
        if port.key.protocol == "udp" and not view.is_changing(port) and any(endpoint.ready for endpoint in endpoints):
            addresses = {address_number(endpoint.ip) for endpoint in endpoints}
            frontends.update({(address, number): (port.name, kind, addresses)
                              for kind, address, number in view.frontends(port)})
    for flows in view.state.read(UDP_FLOWS[view.family]) if frontends else ():
        name, kind, valid = frontends.get((address_number(flows.address), flows.port), ("", "", set()))
        # If the rules differ from the cluster, the flows follow the rules.
        if name and address_number(flows.target) not in valid and _is_stray(view, kind, flows) and (
                any(map(view.is_programmed, valid))):
            yield StaleFlows(name, flows, cause_of(flows))


def _is_stray(view: NodeView, frontend_kind: str, flows: UdpFlows) -> bool:
    """Return whether nothing on the node is meant to send flows where they go."""
    receiver = address_number(flows.target)
    if frontend_kind != CLUSTER_IP and _is_untranslated(flows):
        return not flows.answered
    if frontend_kind in EXTERNAL_KINDS and any(view.rules.translations(single(receiver))):
        # Some load balancers use host ports.
        return False
    # A proxy on the node may take the flows.
    return not contains(view.rules.local, receiver) and not view.is_programmed(receiver)


def _is_untranslated(flows: UdpFlows) -> bool:
    return (flows.target, flows.target_port) == (flows.address, flows.port)


def cause_of(flows: UdpFlows) -> Cause:
    """Return what it means that flows do not lead to an endpoint. A new flow is not affected."""
    where = "were never translated" if _is_untranslated(flows) else "lead to addresses that are no endpoints"
    text = f"UDP flows in the conntrack table {where}"
    if flows.answered:
        return Cause(OLD_FLOWS, text, outcome=Status.WORKS)
    return Cause(DEAD_FLOWS, f"unanswered {text}", outcome=Status.WORKS)


def causes_on_hop(hop: Hop, stale: Iterable[StaleFlows]) -> Iterator[Cause]:
    """Yield the causes for those flows that have the destination of a request."""
    if hop.sent.protocol != single(protocol_number("udp")):
        return
    for _subject, flows, cause in stale:
        if (single(address_number(flows.address)), single(flows.port)) == (
                hop.sent.destination, hop.sent.destination_port):
            yield cause._replace(fix=cause.fix or _COMMAND.format(flows.address, flows.port, flows.target))


def _has_udp(view: NodeView) -> bool:
    return any(port.key.protocol == "udp" for port in view.services.ports)


CHECK = Check("UDP flows", [UDP_FLOWS], of_family=lambda view: findings_of(_stale_flows(view)),
              of_hop=lambda hop: causes_on_hop(hop, _stale_flows(hop.view)), applies=_has_udp)
