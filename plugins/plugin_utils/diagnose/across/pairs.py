# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Predicts from an audit whether the pods of two nodes reach each other, for the matrix of nodes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ....module_utils.diagnosis.cause import Cause, Status
from ....module_utils.diagnosis.pod_network.facts import TUNNEL_ENTRY
from ....module_utils.diagnosis.summary import Summary
from ....module_utils.finding import Finding
from ....module_utils.netfilter.model import FAMILIES
from ..all_codes import audit_codes
from .check import Summaries
from .mtu import LARGE_PACKETS_LOST, arrival_cause, own_causes, read_sizes
from .tunnel_ends import mismatches, read_ends, read_faults


class Predictions:
    """The pod network between the hosts of an audit. Policies and the rules of single services are not a part of it.

    ``by_host``: ``Audit.summaries``. Each question takes a constant time.
    """

    def __init__(self, by_host: Mapping[str, Summary]) -> None:
        summaries = Summaries(by_host)
        self._nodes = {host: node for node, host in summaries.hosts.items()}
        self._sizes = [read_sizes(summaries, family) for family in FAMILIES]
        self._known: set[str] = set()
        #: By node and peer. An empty peer stands for all.
        self._causes: dict[tuple[str, str], Cause] = {}
        for family in FAMILIES:
            ends = read_ends(summaries, family)
            self._known.update(ends)
            for node, faults in read_faults(summaries, family, ends).items():
                for fault in faults:
                    self._causes.setdefault((node, fault.peer),
                                            Cause(audit_codes()[fault.code], f"{node}: {fault.text}"))
            for sender, receiver, node, cause in mismatches(ends):
                if cause.outcome == Status.FAILS:
                    self._causes.setdefault((sender, receiver) if cause.code == TUNNEL_ENTRY else (node, ""), cause)

    def is_known(self, source: str, target: str) -> bool:
        """Return whether the pod network of both hosts was checked."""
        return all(self._nodes.get(host) in self._known for host in (source, target))

    def of(self, source: str, target: str) -> Finding | None:
        """Return why connections between the pods of two hosts fail; None if no reason is known.

        Replies need the other direction, so both count. With the code ``LARGE_PACKETS_LOST``, small packets pass.
        """
        cause = next(self._all_causes(self._nodes.get(source, ""), self._nodes.get(target, "")), None)
        return cause.finding() if cause else None

    def _all_causes(self, source: str, target: str) -> Iterator[Cause]:
        directions = ((source, target), (target, source)) if source != target else ()
        for node, peer in directions:
            yield from (self._causes[key] for key in ((node, ""), (node, peer)) if key in self._causes)
        for node, peer in directions:
            for sizes in (sizes for sizes in self._sizes if node in sizes and peer in sizes):
                yield from filter(None, [arrival_cause(sizes[node], peer, sizes[peer])])
                for cause in own_causes(sizes[node], sizes[peer].pod_mtu):
                    if cause.code == LARGE_PACKETS_LOST:
                        yield cause._replace(text=f"{node}: {cause.text}")
