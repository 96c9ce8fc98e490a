# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds nodes that treat the requests of pods to the outside unlike the other nodes."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from ....module_utils.diagnosis.checks.egress import TOPIC, Egress, EgressState
from ....module_utils.diagnosis.drops import BLOCKED
from ....module_utils.diagnosis.intent import RESTRICTED
from ....module_utils.diagnosis.masquerading import MASQUERADE_MISSING, POD_ADDRESS_KEPT
from ....module_utils.diagnosis.networks.all_cnis import CNIS
from ....module_utils.finding import Finding
from ....module_utils.netfilter.model import FAMILIES
from .check import AcrossCheck, Summaries

#: Chains of programs that run on each node with the same settings. One node with such a rule shows what is meant.
_CLUSTER_WIDE = tuple(prefix for cni in CNIS for prefix in cni.masquerading_chains)


def _run(summaries: Summaries) -> Iterator[tuple[str, Finding]]:
    for family in FAMILIES:
        nodes = summaries.facts(TOPIC, family, lambda fields: Egress(EgressState(fields[0]), *fields[1:]))
        yield from _stopped(nodes)
        yield from _not_masqueraded(nodes)


def _stopped(nodes: Mapping[str, Egress]) -> Iterator[tuple[str, Finding]]:
    stopped = {node: egress for node, egress in nodes.items() if egress.state == EgressState.STOPPED}
    for node, egress in stopped.items():
        # A few nodes with a way out can be the gateways of a closed cluster.
        if 2 * len(stopped) <= len(nodes):
            finding = BLOCKED.finding(f"unlike on other nodes, pods cannot reach the outside: {egress.evidence}")
        else:
            finding = RESTRICTED.finding(f"pods cannot reach the outside: {egress.evidence}")
        yield node, finding.caused_by(egress.culprit, "pods cannot reach the outside")


def expects_masquerading(nodes: Collection[Egress]) -> bool:
    """Return whether these nodes show that each node of their cluster should masquerade its pods."""
    masquerading = [egress for egress in nodes if egress.state == EgressState.MASQUERADED]
    by_cni = any(egress.chain.startswith(_CLUSTER_WIDE) for egress in masquerading)
    return by_cni or len(masquerading) > sum(egress.state == EgressState.KEPT for egress in nodes)


def _not_masqueraded(nodes: Mapping[str, Egress]) -> Iterator[tuple[str, Finding]]:
    kept = {node: egress for node, egress in nodes.items() if egress.state == EgressState.KEPT}
    is_expected = expects_masquerading(nodes.values())
    for node, egress in kept.items():
        if is_expected:
            finding = MASQUERADE_MISSING.finding(f"{egress.evidence}. Other nodes masquerade them")
        elif egress.chain or egress.has_overlay:
            finding = POD_ADDRESS_KEPT.finding(egress.evidence)
        else:
            continue
        yield node, finding.caused_by(egress.culprit, "requests of pods to the outside are not masqueraded")


CHECK = AcrossCheck("pods to the outside", _run)
