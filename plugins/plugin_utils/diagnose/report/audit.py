# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Groups hosts by their findings, and prints one table for all hosts: the report of verify.yml."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from itertools import filterfalse
from pathlib import Path
from typing import NamedTuple

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.audit.comparison import CALICO_NOT_FOUND, LEFT_OUT
from ....module_utils.audit.exposed_port import ExposedPort
from ....module_utils.diagnosis.summary import NODE, Summary
from ....module_utils.finding import (
    BROKEN,
    DIFFERS,
    DRIFT,
    ERROR,
    FAILED,
    INFO,
    NOT_COMPARED,
    NOTE,
    OK,
    UNKNOWN,
    WARNING,
    Finding,
    cause_key,
    merge_subjects,
    verdict_of,
)
from ....module_utils.messages import printable
from ....module_utils.reconcile.drift import RUN_FAILED
from ...common.report.groups import ModuleResult, read_host
from ...common.report.host_ranges import compact_hosts
from ...common.report.results import NO_RESULT
from ..across.all_checks import findings_across
from ..across.blame import with_blame_moved
from ..across.check import Summaries
from ..across.expectations import with_refusals
from ..across.mapping_pods import without_symptoms
from ..all_codes import audit_codes
from .alike import Rewrite, merge_alike
from .culprits import join_by_culprit

#: In this order, so that the problems are next to the summary at the end of the output.
_VERDICTS = {OK: "ok", NOT_COMPARED: "not compared", DIFFERS: "differ", BROKEN: "broken", FAILED: "failed"}
#: Lines do not name the module that every audit has.
_MAIN = "kube_nat_chains"
#: The texts of these warnings need no separate fix.
_WITH_ADVICE = ("warning", "calico-not-found", "changes-unknown")
_INDENT = " " * 14
#: Number of names that a line shows.
_MAX_NAMES = 6


class HostFindings(NamedTuple):
    """What was found on a host. Hosts with equal values share a line of the table."""

    #: Version of kube-proxy; empty if it was not detected.
    version: str
    findings: tuple[Finding, ...]
    #: Each module with ``OK`` if its rules were compared, else ``NOT_COMPARED`` or ``FAILED``. Empty if all were.
    parts: tuple[tuple[str, str], ...] = ()

    @property
    def verdict(self) -> str:
        """``ok``, ``differs`` and so on."""
        return verdict_of(self.findings)

    @property
    def joined_findings(self) -> tuple[Finding, ...]:
        """The findings as reports show them. ``findings`` keeps them apart, so that a user can ignore each."""
        return join_by_culprit(self.findings)

    @property
    def lines(self) -> list[str]:
        """The verdicts of the parts, and one text for each finding, except those in ``Audit.causes``."""
        return [*self.part_lines, *(finding_line(one) for one in self.findings if one.severity != BROKEN)]

    @property
    def part_verdicts(self) -> dict[str, str]:
        """The verdict about the rules of each module. Empty if all were compared."""
        differing = {finding.module for finding in self.findings if finding.severity == DRIFT}
        return {module: DIFFERS if outcome == OK and module in differing else outcome for module, outcome in self.parts}

    @property
    def part_lines(self) -> list[str]:
        """Which rules have which verdict, if some were not compared and the node's verdict does not say it all."""
        names: dict[str, list[str]] = {}
        for module, verdict in self.part_verdicts.items():
            names.setdefault(verdict, []).append("kube-proxy" if module == _MAIN else module)
        if set(names) == {self.verdict}:
            return []
        return [f"{verdict}: the rules of {', '.join(names[verdict])}" for verdict in _VERDICTS if verdict in names]

    def rewritten(self, rewrite: Rewrite) -> HostFindings:
        """Return the verdict with other texts."""
        return self._replace(findings=tuple(
            finding._replace(evidence=rewrite(finding.evidence), fix=rewrite(finding.fix),
                             culprit=rewrite(finding.culprit), symptom=rewrite(finding.symptom))
            for finding in self.findings))

    @property
    def fixes(self) -> list[str]:
        """What to do, each once."""
        return list(dict.fromkeys(one.fix for one in self.findings if one.severity not in (INFO, BROKEN)))


class Audit(NamedTuple):
    """The findings of all hosts."""

    hosts: Mapping[str, HostFindings]
    #: By host, for those that have returned one.
    summaries: Mapping[str, Summary] = {}
    #: The same for the tables of the ways in.
    exposure: Mapping[str, Sequence[ExposedPort]] = {}

    @property
    def groups(self) -> dict[HostFindings, list[str]]:
        """Hosts by their findings other than warnings and notes."""
        groups: dict[HostFindings, list[str]] = {}
        for host, (version, findings, parts) in self.hosts.items():
            key = HostFindings(version, tuple(cause_key(one) if one.severity == BROKEN else one for one in findings
                                              if one.severity not in (WARNING, NOTE)), parts)
            groups.setdefault(key, []).append(host)
        groups = merge_alike(groups, HostFindings.rewritten, self._names_of)
        order = list(_VERDICTS)
        return dict(sorted(groups.items(), key=lambda one: (order.index(one[0].verdict), -len(one[1]), one[1][0])))

    @property
    def findings(self) -> dict[Finding, list[str]]:
        """Hosts by finding. Except for drift, one cause is one finding, with the subjects of all its hosts."""
        return hosts_by_finding({host: verdict.joined_findings for host, verdict in self.hosts.items()})

    @property
    def causes(self) -> dict[Finding, list[str]]:
        """Hosts by what breaks services, and by note."""
        findings = self.findings
        return {one: findings[one] for severity in (BROKEN, NOTE) for one in findings if one.severity == severity}

    @property
    def warnings(self) -> dict[str, list[str]]:
        """Hosts by warning."""
        texts: dict[str, list[str]] = {}
        for finding, hosts in self.findings.items():
            if finding.severity != WARNING:
                continue
            text = finding_line(finding)
            if not finding.module and finding.code not in _WITH_ADVICE:
                text += f". Fix: {finding.fix}"
            texts.setdefault(text, []).extend(hosts)
        return merge_alike(texts, lambda text, rewrite: rewrite(text), self._names_of)

    def _names_of(self, host: str) -> set[str]:
        return {host, str(self.summaries.get(host, {}).get(NODE, host))}

    @property
    def differing(self) -> list[str]:
        """Hosts on which at least one module found a difference."""
        return self.hosts_with(DRIFT)

    @property
    def failed(self) -> list[str]:
        """Hosts on which at least one module failed."""
        return self.hosts_with(ERROR)

    @property
    def counts(self) -> dict[str, int]:
        """The number of hosts by verdict."""
        return {verdict: sum(one.verdict == verdict for one in self.hosts.values()) for verdict in _VERDICTS}

    def hosts_with(self, severity: str) -> list[str]:
        """Return the hosts that have a finding of this severity."""
        return [host for host, found in self.hosts.items() if any(one.severity == severity for one in found.findings)]


def hosts_by_finding(by_host: Mapping[str, Sequence[Finding]]) -> dict[Finding, list[str]]:
    """Return the hosts of each finding. Except for drift, findings that differ only by their subjects are merged."""
    merged = merge_subjects(finding for findings in by_host.values() for finding in findings
                            if finding.severity in (BROKEN, WARNING, NOTE))
    hosts: dict[Finding, list[str]] = {}
    for host, findings in by_host.items():
        for finding in dict.fromkeys(merged.get(cause_key(own), own) for own in findings):
            hosts.setdefault(finding, []).append(host)
    return hosts


def read_audit(results: Path, hosts: Iterable[str], errors: Mapping[str, str], now: datetime) -> Audit:
    """Read the results ``<results>/<host>/<module>.json`` of all hosts. Raises ``ReportError``."""
    verdicts: dict[str, HostFindings] = {}
    summaries: dict[str, Summary] = {}
    exposure: dict[str, list[ExposedPort]] = {}
    for host in hosts:
        modules = read_host(results / host, now)
        verdicts[host] = _verdict(modules, errors.get(host, ""))
        summaries.update((host, module.summary) for module in modules if module.summary)
        exposure.update((host, [ExposedPort(*row) for row in module.exposure])
                        for module in modules if module.exposure is not None)
    return with_blame(with_findings(Audit(verdicts, summaries, exposure), findings_across(summaries)))


def with_blame(audit: Audit) -> Audit:
    """Return an audit in which no node is broken for the fault of another, and no fix is a refused write."""
    moved = with_blame_moved({host: without_symptoms(verdict.findings) for host, verdict in audit.hosts.items()},
                             Summaries(audit.summaries))
    moved.update(with_refusals(moved, audit.summaries))
    return audit._replace(hosts={host: verdict._replace(findings=tuple(dict.fromkeys(moved[host])))
                                 for host, verdict in audit.hosts.items()})


def with_findings(audit: Audit, by_host: Mapping[str, Iterable[Finding]]) -> Audit:
    """Return an audit with further findings."""
    return audit._replace(hosts={**audit.hosts, **{
        host: audit.hosts[host]._replace(findings=in_order(dict.fromkeys([*audit.hosts[host].findings, *findings])))
        for host, findings in by_host.items()}})


def _verdict(modules: Sequence[ModuleResult], error: str) -> HostFindings:
    findings = [one for module in modules for one in module.findings]
    if error or not modules:
        findings.insert(0, RUN_FAILED.finding(error) if error else NO_RESULT.finding("no module recorded a result"))
    # What several modules say in the same words concerns the node.
    shared = Counter(one._replace(module="") for one in findings if one.severity in (ERROR, UNKNOWN, WARNING))
    findings = [one._replace(module="") if shared[one._replace(module="")] > 1 else one for one in findings]
    parts = tuple((module.name, _outcome(module)) for module in filterfalse(_is_left_out, modules))
    return HostFindings(next((module.version for module in modules if module.version), ""),
                        in_order(dict.fromkeys(findings)),
                        parts if any(outcome != OK for _name, outcome in parts) else ())


def _is_left_out(module: ModuleResult) -> bool:
    """Return whether the node has made no comparison. The first module also has the notes of the controller."""
    return module.name == _MAIN and not module.counts and not module.error and module.is_compared and any(
        finding.code == LEFT_OUT.name for finding in module.findings)


def _outcome(module: ModuleResult) -> str:
    if module.error:
        return FAILED
    is_left_out = any(finding.code == CALICO_NOT_FOUND.name for finding in module.findings)
    return OK if module.is_compared and not is_left_out else NOT_COMPARED


def in_order(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    """Return errors first, then the findings of each module with their causes first."""
    codes, modules = ({name: at for at, name in enumerate(names)} for names in (audit_codes(), MODULE_ORDER))
    return tuple(sorted(findings, key=lambda one: (one.severity != ERROR, modules.get(one.module, len(modules)),
                                                   bool(one.subject) or one.severity != DRIFT, codes.get(one.code, 0))))


def format_audit(audit: Audit, width: int) -> list[str]:
    """Return the lines of the table, which are not longer than ``width`` if possible, and a summary as the last one."""
    lines = [f"{'verdict':<14}{'kube-proxy':<12}nodes"]
    for found, hosts in audit.groups.items():
        lines += wrap(compact_hosts(hosts), width, f"{found.verdict:<14}{found.version or '-':<12}", " " * 26)
        for line in found.lines:
            lines += wrap(line, width, _INDENT, _INDENT + "  ")
        for fix in dict.fromkeys(finding.fix for finding in found.findings if finding.severity == DRIFT):
            lines += wrap(fix, width, f"{_INDENT}Fix: ", _INDENT + "  ")
    if audit.warnings or audit.causes:
        lines.append("")
    for cause, hosts in audit.causes.items():
        lines += wrap(f"{compact_hosts(hosts)}: {finding_line(cause)}", width, f"{cause.severity}: ", "  ")
        if cause.severity == BROKEN:
            lines += wrap(f"{cause.fix} [{cause.code}]", width, "  Fix: ", "    ")
    for text, hosts in audit.warnings.items():
        lines += wrap(f"{compact_hosts(hosts)}: {text}", width, "warning: ", "  ")
    return [*map(printable, lines), "", format_summary(audit)]


def finding_line(found: Finding) -> str:
    """Return a finding in one line, with its first subjects."""
    names = found.subject[:_MAX_NAMES]
    more = f" and {found.total - len(names)} more" if found.total > len(names) else ""
    return ": ".join(filter(None, [found.module * (found.module != _MAIN), found.evidence, ", ".join(names) + more]))


def wrap(text: str, width: int, first: str, following: str) -> list[str]:
    """Return a text as lines. ``first`` and ``following``: what they begin with."""
    return textwrap.wrap(text, width, initial_indent=first, subsequent_indent=following, break_long_words=False,
                         break_on_hyphens=False)


def format_summary(audit: Audit) -> str:
    """Return the number of hosts by verdict."""
    texts = [f"{count} {verdict if count == 1 else _VERDICTS[verdict]}"
             for verdict, count in audit.counts.items() if count]
    return f"{len(audit.hosts)} node{'' if len(audit.hosts) == 1 else 's'}: {', '.join(texts)}"
