# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds differences that an old export does not explain, because another node still matches the export.

That node must have been read after the last change that the differing one has heard of. Otherwise the Service may
have changed between both reads.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from ....module_utils.audit.old_export import TOPIC, RulesAge
from ....module_utils.finding import Finding
from ....module_utils.kube_proxy.module import KUBE_NAT_CHAINS
from ....module_utils.netfilter.model import FAMILIES
from ....module_utils.reconcile.drift import RULES_STALE
from .check import AcrossCheck, Summaries

_TEXT = "stale (another node has applied later changes too, and still has the rules of the export)"
_FIX = "Export the cluster again, and repeat the audit. Restart kube-proxy on each node that still differs"


def _run(summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    #: A node does not say in which of its differing families a port differs, so all must agree.
    by_node: dict[str, list[set[str]]] = defaultdict(list)
    for family in FAMILIES:
        nodes = summaries.facts(TOPIC, family, lambda fields: RulesAge(*fields))
        matched_until = _matched_until(nodes)
        for node, age in nodes.items():
            if age.excused:
                by_node[node].append({port for port in age.excused if matched_until[port] >= age.last_change})
    for node, refuted in by_node.items():
        if ports := sorted(set.intersection(*refuted)):
            yield node, RULES_STALE.finding(_TEXT, ports, module=KUBE_NAT_CHAINS.name)._replace(fix=_FIX)


def _matched_until(nodes: Mapping[str, RulesAge]) -> dict[str, float]:
    """Return for each excused port the latest time at which a node had the export's rules for it; 0 if none had."""
    witnesses = sorted(((age.complete_until, set(age.differing)) for age in nodes.values()
                        if age.differing is not None), key=lambda witness: -witness[0])
    return {port: next((until for until, differing in witnesses if port.partition(":")[0] not in differing), 0)
            for port in {port for age in nodes.values() for port in age.excused}}


CHECK = AcrossCheck("the age of the export", _run)
