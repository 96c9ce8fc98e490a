# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts an audit to the content of verify.json, and merges the audits of several slices of a fleet."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ....module_utils.audit.exposed_port import ExposedPort
from ....module_utils.commands.node_audit import pack, unpack
from ....module_utils.diagnosis.summary import Summary
from ....module_utils.finding import FAILED, NOT_COMPARED, OK, Finding, cause_key
from ....module_utils.messages import one_line
from ....module_utils.stored.format import StateError
from ....module_utils.stored.formats import AUDIT_REPORT
from ...common.report.results import NO_RESULT
from ..across.all_checks import findings_across
from .audit import Audit, HostFindings, format_summary, hosts_by_finding, in_order, with_blame, with_findings
from .exposure import NO_TABLE, ports_by_host
from .matrix import matrix_of


class _Report(NamedTuple):
    """A partial result."""

    created: str
    source: str
    #: Without the findings of checks across nodes, because a merge repeats these with all nodes.
    audit: Audit
    #: By host, the codes of such findings that the run has ignored.
    ignored: Mapping[str, set[str]]


def audit_data(audit: Audit, about: Mapping[str, str]) -> dict[str, Any]:
    """Return the content of verify.json. docs/reports.md describes it."""
    # A merge ignores and repeats single findings, so it needs them as they were before they were joined.
    symptoms = hosts_by_finding({host: [finding for finding in verdict.findings if finding.culprit]
                                 for host, verdict in audit.hosts.items()})
    return AUDIT_REPORT.stamp({
        **about, "counts": audit.counts,
        "nodes": {host: {"verdict": one.verdict, "kube_proxy": one.version, "parts": one.part_verdicts}
                  for host, one in audit.hosts.items()},
        "findings": [{**one.to_json(), "nodes": hosts} for one, hosts in audit.findings.items()],
        "symptoms": [{**finding.to_json(), "nodes": hosts} for finding, hosts in symptoms.items()],
        "exposure": [{"host": host, **port._asdict()} for host, ports in ports_by_host(audit).items()
                     for port in ports],
        "matrix": matrix_of(audit).to_json(), "summaries": dict(audit.summaries)})


def slice_stats(audit: Audit, data: Mapping[str, Any]) -> dict[str, Any]:
    """Return what ``set_stats`` publishes, under a key that no other slice has.

    The next job gets it as an extra variable, in which Ansible would evaluate templates. So texts of nodes are packed.
    """
    key = hashlib.sha256(json.dumps(sorted(audit.hosts)).encode()).hexdigest()[:12]
    small = dict(data)
    for name in ("findings", "symptoms"):
        small[name] = [{**entry, "subject": entry["subject"][:10]} for entry in data[name]]
    return {f"nodenet_verify_{key}": {"summary": format_summary(audit), "counts": audit.counts, "report": pack(small)}}


def merge_audits(parts: Sequence[Any], hosts: Iterable[str]) -> tuple[Audit, dict[str, str]]:
    """Return one audit, and facts about it. Raises ``StateError``.

    ``parts``: paths of verify.json files, and values of :func:`slice_stats`. The newest result of a host counts.
    ``hosts``: those that must have one.
    """
    missing = HostFindings("", (NO_RESULT.finding("missing: no partial result has this node"),))
    merged = dict.fromkeys(hosts, missing)
    summaries: dict[str, Summary] = {}
    exposure: dict[str, Sequence[ExposedPort]] = {}
    ignored: dict[str, set[str]] = {}
    reports = sorted((_read(part, index) for index, part in enumerate(parts)), key=lambda report: report.created)
    for report in reports:
        for host, verdict in report.audit.hosts.items():
            merged[host], ignored[host] = verdict, report.ignored.get(host, set())
            summaries.pop(host, None)
            exposure.pop(host, None)
        summaries.update(report.audit.summaries)
        exposure.update(report.audit.exposure)
    across = {host: [finding for finding in findings if finding.code not in ignored[host]]
              for host, findings in findings_across(summaries).items()}
    return with_blame(with_findings(Audit(merged, summaries, exposure), across)), {
        "source": ", ".join(dict.fromkeys(report.source for report in reports)),
        "snapshot": ", ".join(f"{len(report.audit.hosts)} nodes at {report.created}" for report in reports)}


def _parts(verdicts: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """Convert ``HostFindings.part_verdicts``. The findings tell which parts differ."""
    return tuple((module, verdict if verdict in (NOT_COMPARED, FAILED) else OK) for module, verdict in verdicts.items())


def _exposure(data: Mapping[str, Any]) -> dict[str, list[ExposedPort]]:
    """Return the ways in by host. A file from before that table has none of them."""
    if data["exposure"] is None:
        return {}
    ports: dict[str, list[ExposedPort]] = {host: [] for host in data["nodes"]}
    for row in data["exposure"]:
        ports[row["host"]].append(ExposedPort(*(row[name] for name in ExposedPort._fields)))
    return {host: rows for host, rows in ports.items() if [row.doubt for row in rows] != [NO_TABLE.doubt]}


def _read(part: Any, index: int) -> _Report:
    name = part if isinstance(part, str) else f"merge[{index}]"
    try:
        data = AUDIT_REPORT.read(json.loads(Path(part).expanduser().read_bytes()) if isinstance(part, str)
                                 else unpack(part["report"]), name)
        findings: dict[str, list[Finding]] = {host: [] for host in data["nodes"]}
        without_culprit = [entry for entry in data["findings"] if "culprit" not in entry]
        for entry in (*without_culprit, *data.get("symptoms", ())):
            finding = Finding.from_json(entry)
            for host in entry["nodes"]:
                findings[host].append(finding)
        summaries = {host: dict(data["summaries"][host]) for host in findings if host in data["summaries"]}
        ignored = {}
        for host, across in findings_across(summaries).items():
            causes = set(map(cause_key, across))
            ignored[host] = {cause.code for cause in causes} - {finding.code for finding in findings[host]}
            findings[host] = [finding for finding in findings[host] if cause_key(finding) not in causes]
        verdicts = {host: HostFindings(str(node["kube_proxy"]), in_order(findings[host]), _parts(node.get("parts", {})))
                    for host, node in data["nodes"].items()}
        return _Report(str(data["created"]), str(data["source"]), Audit(verdicts, summaries, _exposure(data)), ignored)
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise StateError(f"{name} is not a result of metal.nodenet.verify: "
                         f"{type(error).__name__}: {one_line(error)}") from None
