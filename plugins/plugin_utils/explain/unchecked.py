# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out what was not checked on a hop. The checks add their own subjects, and remove those that they cover."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress

from ...module_utils.diagnosis import coverage
from ...module_utils.diagnosis.all_checks import CHECKS
from ...module_utils.diagnosis.cause import NOT_DIAGNOSED, UNKNOWN, Cause
from ...module_utils.diagnosis.check import Hop
from ...module_utils.diagnosis.frontends import NODE_PORT
from ...module_utils.diagnosis.view import NodeView
from ...module_utils.kube_proxy.other_proxies import ebpf_dataplanes
from ...module_utils.messages import one_line
from ...module_utils.netfilter.errors import BackendError, NetfilterError
from ...module_utils.netfilter.saved.tools import legacy_advice
from ...module_utils.node_state.from_files import SavedState
from ...module_utils.node_state.parts.network import NETWORK
from ...module_utils.trace.model.ranges import intersect


def coverage_of(hop: Hop, leaves_cluster: bool) -> dict[str, bool]:
    """Return whether each subject was checked."""
    view = hop.view
    subjects = dict.fromkeys([*_of_path(hop, leaves_cluster), *_unsaved(view)], False)
    for check in CHECKS:
        # If a check fails, its subjects stay unchecked. hop_causes reports the error.
        with suppress(Exception):
            if (check.of_hop or check.coverage) and check.applies(view):
                parts = (need[view.family] if isinstance(need, Mapping) else need for need in check.needs)
                missing = {f"the {part.title} of {{node}}": False for part in parts if not view.state.has(part)}
                subjects.update(missing or (check.coverage(hop) if check.coverage else {}))
    return subjects


def unread_rules(view: NodeView) -> Cause | None:
    """Return a cause if the node has a table that the trace has left out."""
    for kind, name in view.state.native_tables(view.family):
        try:
            view.state.table(kind, name)
        except NetfilterError:
            return Cause(NOT_DIAGNOSED, f"the nftables table {kind} {one_line(name)} is not evaluated", outcome=UNKNOWN,
                         fix="Check the rules of this table, or try a connection with nodenet_connect")
    return None


def _unsaved(view: NodeView) -> Iterator[str]:
    """Yield what saved files lack, whichever checks there are."""
    state, dumps = view.state, []
    if view.rules.routing is None:
        yield f"the {NETWORK.title} of {{node}}"
    if not isinstance(state, SavedState):
        return
    with suppress(BackendError):
        dumps = list(state.dumps(view.family).values())
    if not dumps:
        yield "the iptables rules of {node}"
    elif len(dumps) == 1 and legacy_advice(dumps[0], view.family):
        yield "the legacy iptables rules of {node}"
    if not state.all_tables():
        yield "any nftables tables of {node}"


def _of_path(hop: Hop, leaves_cluster: bool) -> Iterator[str]:
    if hop.sender is None and not hop.source_node:
        if hop.intent.frontend_kind != NODE_PORT and not intersect(hop.sent.destination, hop.view.node_addresses):
            yield coverage.ANNOUNCEMENT
        yield coverage.CLIENT_NETWORK
    if hop.next_node:
        yield coverage.NETWORK_BETWEEN
    else:
        yield coverage.BEHIND_NODE if leaves_cluster else coverage.LISTENER
        yield coverage.LARGE_PACKETS
    yield from (f"the eBPF programs of {name}" for name in ebpf_dataplanes(hop.view.state))
