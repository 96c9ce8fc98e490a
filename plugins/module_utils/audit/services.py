# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares kube-proxy's rules on a node with the services of a cluster, of which some may have several states."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.module import KUBE_NAT_CHAINS, cluster_for, provider_for
from ..kube_proxy.objects.cluster import Cluster
from ..kube_proxy.options import IPVS
from ..netfilter.model import FAMILIES
from ..reconcile.context import RunContext
from ..reconcile.dataplane import Dataplane, DataplanePlan
from ..reconcile.definition import Detection
from ..reconcile.result import RunResult
from ..reconcile.run import run
from .changes import key_of
from .ipvs import Difference, compare_ipvs
from .window import States


class ServiceComparison:
    """One comparison. ``changing``: the states of the services that ``detection.objects`` lacks."""

    def __init__(self, detection: Detection[ProxyParams], changing: Mapping[str, States], context: RunContext) -> None:
        self.detection, self.changing, self.context = detection, changing, context
        #: What was compared in each family. In IPVS mode, it lacks the services in ``changing``.
        self.clusters: dict[str, Cluster] = {}
        #: What differs: the plans of the run, or in IPVS mode the lines of each family.
        self.plans: Sequence[DataplanePlan] = ()
        self.lines: Mapping[str, Sequence[Difference]] = {}

    def compare(self) -> RunResult:
        """Return the result of check mode. Raises ``NetfilterError`` and ``ValueError``."""
        if self.detection.params.mode != IPVS:
            result = run(self.context, self._nearest_rules if self.changing else self._rules)
            self.plans = result.plans if result.changed else ()
            return result
        warnings: list[str] = []
        cluster = self._read(self.detection.objects, FAMILIES, warnings)
        self.context.warnings += warnings
        result, self.lines = compare_ipvs(self.detection.params, cluster, self.context, self.changing.values())
        return result

    def _read(self, objects: Sequence[Any] | None, families: Sequence[str], warnings: list[str]) -> Cluster:
        cluster = cluster_for(self.detection.params, objects, warnings)
        self.clusters.update(dict.fromkeys(families, cluster))
        return cluster

    def _rules(self, objects: Sequence[Any] | None = None, families: Sequence[str] = FAMILIES) -> Dataplane:
        warnings: list[str] = []
        cluster = self._read(self.detection.objects if objects is None else objects, families, warnings)
        return provider_for(self.detection.params, cluster, warnings, self.context)

    def _nearest_rules(self) -> Dataplane:
        """Return the rules with each service in the state that is nearest to its rules on the node.

        kube-proxy updates each address family at another time.
        """
        params, objects, families = self.detection.params, self.detection.objects or (), self.context.families()
        own_node = [item for item in objects if key_of(item) == ("Node", "", params.node_name)]
        chosen: dict[str, list[Any]] = {family: [] for family in families}
        for states in self.changing.values():
            candidates = [KUBE_NAT_CHAINS.build(params, [*own_node, *state], self.context) for state in states]
            for family in families:
                coverage = [rules.coverage(self.context, family) for rules in candidates]
                distances = [(lacks, -has) for lacks, has in coverage]
                chosen[family] += states[distances.index(min(distances))]
        by_family = {family: self._rules(_of_family([*objects, *chosen[family]], family), [family])
                     for family in families}
        dataplane = by_family[families[0]]
        for family in families[1:]:
            dataplane = dataplane.with_family(family, by_family[family])
        return dataplane


def _of_family(objects: Iterable[Any], family: str) -> list[Any]:
    """Return each object once, without the EndpointSlices of other families."""
    return list({key_of(item): item for item in objects
                 if str(item.get("addressType", family)).lower() == family}.values())
