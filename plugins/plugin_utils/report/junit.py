# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the result of a playbook as JUnit XML, with one test case for each node."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple
from xml.etree import ElementTree

from ...module_utils.finding import FAILED, INFO, NOT_COMPARED, OK, VERDICTS
from ...module_utils.messages import printable
from .acceptance import CHANGES
from .audit import Audit, finding_line
from .fleet import Fleet
from .formats import format_changes, format_options
from .readiness import Readiness, entry_lines
from .traffic import PLAN, harmful_lines

#: The elements that say why a case has not passed. The first two are for nodes that fail the playbook.
ERROR, FAILURE, SKIPPED = "error", "failure", "skipped"


class Case(NamedTuple):
    """The result of one node."""

    host: str
    #: ``ERROR``, ``FAILURE`` or ``SKIPPED``; empty if the case has passed.
    outcome: str
    verdict: str
    details: Sequence[str]


def format_junit(playbook: str, cases: Sequence[Case], about: Mapping[str, str]) -> bytes:
    """Return the content of the file. ``about``: facts about the report, with the time as ``created``."""
    name, outcomes = f"metal.nodenet.{playbook}", Counter(case.outcome for case in cases)
    totals = {"name": name, "tests": str(len(cases)), "failures": str(outcomes[FAILURE]),
              "errors": str(outcomes[ERROR])}
    root = ElementTree.Element("testsuites", totals)
    suite = ElementTree.SubElement(root, "testsuite", totals, skipped=str(outcomes[SKIPPED]),
                                   timestamp=about["created"].removesuffix("Z"))
    properties = ElementTree.SubElement(suite, "properties")
    for key, value in about.items():
        ElementTree.SubElement(properties, "property", name=key, value=printable(value))
    for case in sorted(cases):
        element = ElementTree.SubElement(suite, "testcase", classname=name, name=printable(case.host))
        # XML 1.0 has no way to write most control characters.
        details = list(map(printable, case.details))
        if case.outcome:
            message = ": ".join([case.verdict, *details[:1]])
            ElementTree.SubElement(element, case.outcome, message=message).text = "\n".join(details)
        elif details:
            ElementTree.SubElement(element, "system-out").text = "\n".join(details)
    ElementTree.indent(root)
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{ElementTree.tostring(root, "unicode")}\n'.encode()


def audit_cases(audit: Audit, fail_on: Collection[str], not_compared: Collection[str]) -> Iterator[Case]:
    """Yield the cases of an audit. ``not_compared``: those hosts, also if the user ignores that finding."""
    for host, result in audit.hosts.items():
        # The order of VERDICTS, so that the first line explains the verdict.
        findings = sorted(result.joined_findings,
                          key=lambda finding: [*VERDICTS, finding.severity].index(finding.severity))
        details = [*(f"{finding_line(finding)} [{finding.code}]" for finding in findings), *result.part_lines,
                   *dict.fromkeys(f"Fix: {finding.fix}" for finding in findings if finding.severity != INFO)]
        failing = {VERDICTS.get(finding.severity) for finding in findings}.intersection(fail_on)
        verdict = NOT_COMPARED if result.verdict == OK and (host in not_compared or result.parts) else result.verdict
        if failing:
            yield Case(host, ERROR if FAILED in failing else FAILURE, verdict, details)
        else:
            yield Case(host, "" if verdict == OK else SKIPPED, verdict, details)


def plan_cases(fleet: Fleet, fail_on: Collection[str]) -> Iterator[Case]:
    """Yield the cases of a plan. A change is what a plan is for, so it passes unless ``fail_on`` has it."""
    for group in fleet.groups:
        details = [f"{module.name}: {text}" for module in group.modules if module.changed
                   for text in (*format_options(module.option_changes), format_changes(module))]
        traffic = group.traffic(PLAN)
        details += [f"traffic {line}" for line in harmful_lines(traffic, PLAN)] if traffic else []
        for host in group.hosts:
            reasons = fleet.not_compared.get(host, [])
            if group.changed and CHANGES in fail_on:
                yield Case(host, FAILURE, CHANGES, [*details, *reasons])
            elif reasons:
                yield Case(host, FAILURE if NOT_COMPARED in fail_on else SKIPPED, NOT_COMPARED, [*reasons, *details])
            else:
                yield Case(host, "", OK, details)
    yield from error_cases(fleet.failed)


def readiness_cases(readiness: Readiness) -> Iterator[Case]:
    """Yield the cases of ``nftables_readiness``. A node on which a check could not run has not passed."""
    for host in (*readiness.ready, *readiness.not_ready):
        entries = sorted((entry for entry, hosts in readiness.entries.items() if host in hosts),
                         key=lambda entry: not entry.action)
        details = [f"{entry.kind}: {'; '.join(entry_lines(entry))}" for entry in entries]
        if host in readiness.not_ready:
            yield Case(host, FAILURE, "not ready", details)
        elif all(entry.action for entry in entries):
            yield Case(host, "", OK, details)
        else:
            yield Case(host, SKIPPED, "partly checked", details)
    yield from error_cases(readiness.failed)


def error_cases(errors: Mapping[str, str]) -> list[Case]:
    """Return the cases of hosts that could not be checked. ``errors``: the message of each."""
    return [Case(host, ERROR, FAILED, [message]) for host, message in errors.items()]
