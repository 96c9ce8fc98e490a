# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The findings that belong to the cluster and not to a node. They are computed once for each audit."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.cluster.workloads import POD
from ....module_utils.diagnosis.cause import NOT_DIAGNOSED
from ....module_utils.finding import NOTE, Code, Finding, cause_key
from .objects import ClusterWorkloads
from .selection import UNKNOWN_TARGET_PORT, PodIndex, has_port, usable_ports, why_no_endpoints

#: For each code and severity. The other services share one finding without details.
_MAX_CAUSES = 10


class ClusterFinding(NamedTuple):
    """A finding, and the nodes of the pods that it concerns. Without these, it concerns all nodes."""

    finding: Finding
    nodes: frozenset[str] = frozenset()


class ClusterReport(NamedTuple):
    """What the report of an audit needs to know about the workloads."""

    findings: Sequence[ClusterFinding] = ()
    #: The source has no Pods, and no finding tells why.
    lacks_pods: bool = False

    def by_host(self, hosts: Mapping[str, str]) -> dict[str, list[Finding]]:
        """Return the findings for the audited hosts. ``hosts``: each by the name of its Node."""
        findings: dict[str, list[Finding]] = {}
        for finding, nodes in self.findings:
            audited = [node for node in nodes if node in hosts]
            for node in audited or (hosts if finding.severity == NOTE else ()):
                findings.setdefault(hosts[node], []).append(finding)
        return findings


def cluster_report(workloads: ClusterWorkloads, items: Iterable[Any]) -> ClusterReport:
    """Return why services have no endpoints, and what was not checked. ``items`` has the EndpointSlices."""
    knows_pods = POD in workloads.all.kinds
    findings = list(_grouped(_of_services(workloads, items))) if knows_pods else []
    findings += [ClusterFinding(NOT_DIAGNOSED.finding(note)) for note in workloads.notes]
    return ClusterReport(findings, not knows_pods and not workloads.notes)


def _of_services(workloads: ClusterWorkloads, items: Iterable[Any]) -> Iterator[ClusterFinding]:
    index, usable = PodIndex(workloads.all.pods), usable_ports(items)
    for key, service in workloads.selections.items():
        for port in service.ports:
            reason = why_no_endpoints(service, port, index, usable.get(key))
            if reason is None:
                continue
            finding = reason.cause.finding([f"{'/'.join(key)}{f':{port.name}' if port.name else ''}"])
            if reason.cause.code == UNKNOWN_TARGET_PORT and any(
                    has_port(pod, other) for pod in reason.pods for other in service.ports):
                finding = finding._replace(severity=NOTE)
            yield ClusterFinding(finding, frozenset(pod.node for pod in reason.pods if pod.node))


def _grouped(findings: Iterable[ClusterFinding]) -> Iterator[ClusterFinding]:
    """Yield one finding for each cause, and only a few for each code, because each host can get all of them."""
    causes: dict[tuple[str, str], dict[Finding, list[ClusterFinding]]] = {}
    for entry in findings:
        of_code, cause = causes.setdefault(entry.finding[:2], {}), cause_key(entry.finding)
        if cause not in of_code and len(of_code) >= _MAX_CAUSES:
            cause = cause._replace(evidence=f"more services have the finding {cause.code}. explain tells the details")
        of_code.setdefault(cause, []).append(entry)
    for cause, entries in (pair for of_code in causes.values() for pair in of_code.items()):
        names = sorted({name for entry in entries for name in entry.finding.subject})
        yield ClusterFinding(Code(cause.code, cause.severity, "", cause.fix).finding(cause.evidence, names),
                             frozenset().union(*(entry.nodes for entry in entries)))
