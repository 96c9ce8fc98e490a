# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses who else tries the hosts of a batch: a change can break only what others send to a node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

from .....module_utils.expectations.expectation import OUTSIDE, Expectation
from .....module_utils.expectations.trials.records import (
    EntryTargets,
    TrialSet,
    TrialTarget,
)
from ...look.host_settings import OtherHost

#: Entries that name their pods or nodes can need so many hosts.
_MOST_WITNESSES = 6


def order_of_controller(writers: Sequence[TrialSet]) -> TrialSet:
    """Return the entries with ``from: outside``. ``writers``: the orders of the batch's hosts."""
    entries = [entry._replace(targets=[target for target in entry.targets if not target.is_at_new_node])
               for order in writers for entry in order.entries if entry.expectation.source == OUTSIDE]
    return TrialSet(min(order.seconds for order in writers), _joined(entries), hopeless=writers[0].hopeless)


def orders_of_witnesses(writers: Sequence[TrialSet], others: Sequence[OtherHost]) -> dict[str, TrialSet]:
    """Return an order for a few of the other hosts. Those with pods come first."""
    with_pods = {node for order in writers for node in order.peers}
    others = sorted(others, key=lambda other: with_pods.isdisjoint(other.names))
    # Several writers also try each other.
    per_entry = 2 if len(writers) == 1 else 1
    chosen: dict[str, list[EntryTargets]] = {}
    for entry in arriving_entries(writers):
        able = [other.host for other in others if entry.expectation.text in other.entries
                and _may_have_client(entry, other)]
        for host in sorted(able, key=lambda host: host not in chosen)[:per_entry]:
            if host in chosen or len(chosen) < _MOST_WITNESSES:
                chosen.setdefault(host, []).append(entry)
    shared = _shared_order(writers)
    return {host: shared._replace(entries=entries, node=max(entry.source_node for entry in entries) or host)
            for host, entries in chosen.items()}


def _may_have_client(entry: EntryTargets, other: OtherHost) -> bool:
    nodes = {entry.source_node, *entry.client_nodes} - {""}
    return not nodes or not nodes.isdisjoint(other.names)


def _shared_order(writers: Sequence[TrialSet]) -> TrialSet:
    return TrialSet(min(order.seconds for order in writers), hopeless=writers[0].hopeless,
                    pools=sorted({pool for order in writers for pool in order.pools}),
                    pod_networks=sorted({network for order in writers for network in order.pod_networks}))


def arriving_entries(writers: Sequence[TrialSet]) -> list[EntryTargets]:
    """Return the entries with the targets whose connections can pass a writer."""
    return _joined(entry._replace(targets=[_for_witness(target) for target in entry.targets if target.passes_here])
                   for order in writers for entry in order.entries
                   if entry.expectation.source != OUTSIDE and not entry.is_built_in)


def _for_witness(target: TrialTarget) -> TrialTarget:
    """A host that is not written yet has neither the new address of a Service, nor its own new source.

    It does not see what a writer makes of the source at its node port.
    """
    seen_as = "" if target.is_frontend and target.is_own_address else target.seen_as
    return target._replace(old_address="", old_port=0, seen_as=seen_as, gets_source=False)


def _joined(entries: Iterable[EntryTargets]) -> list[EntryTargets]:
    """Return each entry that has targets once, with each address once."""
    first: dict[Expectation, EntryTargets] = {}
    targets: dict[Expectation, dict[object, TrialTarget]] = defaultdict(dict)
    for entry in entries:
        first.setdefault(entry.expectation, entry)
        for target in entry.targets:
            key = target.address, target.port, target.protocol
            known = targets[entry.expectation].get(key, target)
            targets[entry.expectation][key] = (target if target.old_address else known)._replace(
                needs_search=known.needs_search or target.needs_search)
    return [first[expectation]._replace(is_own=True, gaps=(), targets=list(own.values()))
            for expectation, own in targets.items()]
