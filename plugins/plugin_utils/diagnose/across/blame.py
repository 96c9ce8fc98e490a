# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Moves the blame for missing routes from the nodes that lack them to the node that does not announce them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils.diagnosis.cause import Cause
from ....module_utils.diagnosis.pod_network.facts import BGP_AT_RISK, BGP_FAULTS, MOST, NO_PEER_ROUTE, Fault
from ....module_utils.finding import NOTE, Code, Finding
from ....module_utils.messages import first_names
from ....module_utils.netfilter.model import FAMILIES
from ..all_codes import audit_codes
from .check import Summaries
from .tunnel_ends import about_pods, read_ends, read_faults

PEER_AT_FAULT = Code("peer-at-fault", NOTE, "the node lacks routes to pods because of a fault of another node",
                     "Repair the node that the message names")
#: What a node reports if it only knows that a route or a session is missing.
_SYMPTOMS = (NO_PEER_ROUTE.name, BGP_AT_RISK.name)


def with_blame_moved(by_host: Mapping[str, Sequence[Finding]],
                     summaries: Summaries) -> dict[str, Sequence[Finding]]:
    """Return the findings of each host. A node keeps its own unless other nodes explain all of its missing routes."""
    findings = dict(by_host)
    for node, reasons in _reasons(summaries).items():
        # In a merged report, the user may have ignored the symptom, or the blame has been moved before.
        has_symptom = any(finding.code == NO_PEER_ROUTE.name for finding in by_host[summaries.hosts[node]])
        if not has_symptom or not all(reasons.values()):
            continue
        host, peers = summaries.hosts[node], sorted({peer for _family, peer in reasons})
        note = PEER_AT_FAULT.finding(f"there is no route to the pods of {first_names(peers)}, because BGP fails there")
        findings[host] = [*(finding for finding in findings[host] if finding.code not in _SYMPTOMS), note]
        for (_family, peer), reason in reasons.items():
            of_peer = findings[summaries.hosts[peer]]
            # The peer has only warned if it still has its own routes.
            if reason and all(finding.code != reason.code for finding in of_peer):
                findings[summaries.hosts[peer]] = [*(other for other in of_peer if other.code != BGP_AT_RISK.name),
                                                   reason]
    return findings


def _reasons(summaries: Summaries) -> dict[str, dict[tuple[str, str], Finding | None]]:
    """Return for each node with missing routes what the peers at their ends report, by family and peer."""
    reasons: dict[str, dict[tuple[str, str], Finding | None]] = {}
    for family in FAMILIES:
        of_bgp = summaries.facts(BGP_FAULTS, family, lambda rows: {Fault(*row).peer: Fault(*row) for row in rows})
        if not of_bgp:
            continue
        ends = read_ends(summaries, family)
        for node, faults in read_faults(summaries, family, ends).items():
            for peer in (fault.peer for fault in faults if fault.code == NO_PEER_ROUTE.name):
                causes, finding = of_bgp.get(peer, {}), None
                cause = causes.get(node) or causes.get("")
                # A full list may lack further peers.
                if cause and peer in ends and len(faults) < MOST:
                    finding = about_pods(Cause(audit_codes()[cause.code], cause.text), ends[peer])
                reasons.setdefault(node, {})[family, peer] = finding
    return reasons
