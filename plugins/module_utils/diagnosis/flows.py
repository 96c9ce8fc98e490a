# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the connection tracking table."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.codes import finding
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.view import EXTERNAL_IP, NodeView
from ansible_collections.metal.nodenet.plugins.module_utils.finding import Finding
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.parts.flows import UDP_FLOWS
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import contains
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.values import address_number

_NEARLY_FULL = 90


def capacity_findings(sysctls: Mapping[str, str]) -> Iterator[Finding]:
    """Yield a finding if the table is nearly full."""
    count, most = (int(sysctls.get(f"net.netfilter.nf_conntrack_{name}") or 0) for name in ("count", "max"))
    if most and 100 * count >= _NEARLY_FULL * most:
        yield finding("conntrack-full", "", f"the conntrack table is at least {_NEARLY_FULL} % full "
                      f"(net.netfilter.nf_conntrack_max is {most}). A full table drops new connections")


def flow_findings(view: NodeView, node: NodeState, changing: Collection[str]) -> Iterator[Finding]:
    """Yield findings about UDP flows that lead to no endpoint of their service. Raises ``FlowError``."""
    frontends = {}
    for port, endpoints in zip(view.services.ports, view.services.endpoints):
        if port.key.protocol == "udp" and "/".join(port.key[:2]) not in changing and any(
                one.ready for one in endpoints):
            frontends.update({one[1:]: (port.name, {address_number(each.ip) for each in endpoints})
                              for one in view.frontends(port) if one[0] != EXTERNAL_IP})
    services: dict[str, set[str]] = {}
    for address, number, target, _port, answered in node.read(UDP_FLOWS[view.family]) if frontends else ():
        name, valid = frontends.get((address_number(address), number), ("", set()))
        receiver = address_number(target)
        # A proxy on the node may take the flows. If the rules differ from the cluster, the flows follow the rules.
        if not name or receiver in valid or contains(view.rules.local, receiver) or (
                view.is_programmed(receiver) or not any(map(view.is_programmed, valid))):
            continue
        services.setdefault("old-flows" if answered else "dead-flows", set()).add(name)
    for code, names in services.items():
        yield finding(code, "", f"{'unanswered ' * (code == 'dead-flows')}UDP flows in the conntrack table lead to "
                                "addresses that are no endpoints", sorted(names))
