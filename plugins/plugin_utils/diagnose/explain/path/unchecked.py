# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out what was not checked on a hop. The checks add their own subjects, and remove those that they cover."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress

from .....module_utils.diagnosis import coverage
from .....module_utils.diagnosis.all_checks import CHECKS
from .....module_utils.diagnosis.check import Hop
from .....module_utils.diagnosis.frontends import FLOATING_IP, NODE_PORT
from .....module_utils.diagnosis.networks.all_cnis import hidden_policies
from .....module_utils.trace.model.ranges import intersect


def coverage_of(hop: Hop, leaves_cluster: bool) -> dict[str, bool]:
    """Return whether each subject was checked."""
    view = hop.view
    subjects = dict.fromkeys(_of_path(hop, leaves_cluster), False)
    for check in CHECKS:
        # If a check fails, its subjects stay unchecked. hop_causes reports the error.
        with suppress(Exception):
            if (check.of_hop or check.coverage) and check.applies(view):
                parts = (need[view.family] if isinstance(need, Mapping) else need for need in check.needs)
                missing = {f"the {part.title} of {{node}}": False for part in parts if not view.state.has(part)}
                subjects.update(missing or (check.coverage(hop) if check.coverage else {}))
    return subjects


def relies_on_announcement(hop: Hop) -> bool:
    """Return whether a client in the cluster sends to a floating IP through a router, like a client outside."""
    route = hop.exchange.request.branch.route
    is_untranslated = hop.intent.frontend_kind == FLOATING_IP and bool(hop.next_node) and not hop.destination_node
    return is_untranslated and bool(hop.source_node and route and route.gateway) and not (
        route and hop.view.network.nodes_with(route.gateway))


def _of_path(hop: Hop, leaves_cluster: bool) -> Iterator[str]:
    if hop.sender is None and not hop.source_node:
        if hop.intent.frontend_kind != NODE_PORT and not intersect(hop.sent.destination, hop.view.node_addresses):
            yield coverage.ANNOUNCEMENT
        yield coverage.CLIENT_NETWORK
    if relies_on_announcement(hop):
        yield coverage.ANNOUNCEMENT
    if hop.next_node:
        yield coverage.NETWORK_BETWEEN
    else:
        yield coverage.BEHIND_NODE if leaves_cluster else coverage.LISTENER
        yield coverage.LARGE_PACKETS
    yield from (f"the network policies of {name}" for name in hidden_policies(hop.view.state))
