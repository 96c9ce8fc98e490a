# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins the findings of a node that have the same deciding rule, sysctl, route or link.

One rule can break many things, but needs one fix. Findings are joined after ``nodenet_ignore``, so ignoring one effect
does not hide the others.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ....module_utils.diagnosis.cause import UNCERTAIN
from ....module_utils.finding import Finding
from ..all_codes import SEVERITIES


def join_by_culprit(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    """Return one finding for each culprit, and all findings without one, in their order."""
    groups: dict[str | Finding, list[Finding]] = {}
    for finding in findings:
        groups.setdefault(finding.culprit or finding, []).append(finding)
    return tuple(group[0] if len(group) == 1 else _joined(group) for group in groups.values())


def _joined(findings: Sequence[Finding]) -> Finding:
    """Return the most severe finding, with the subjects and symptoms of the others."""
    # Services that only may fail must not be listed among those that do.
    certain = [finding for finding in findings if finding.code != UNCERTAIN.name]
    # The order of the checks must not matter, so that nodes with the same fault get the same text.
    first, *others = sorted(certain or findings, reverse=True, key=lambda finding: (
        -SEVERITIES.index(finding.severity), bool(finding.subject), finding.evidence))
    joined, symptoms, fixes = first, [first.symptom], [first.fix]
    for other in others:
        joined = joined.with_subjects_of(other)
        if other.symptom not in symptoms:
            symptoms.append(other.symptom)
        if other.severity == first.severity and other.fix not in fixes:
            fixes.append(other.fix)
    evidence = first.evidence
    if symptoms[1:]:
        evidence += f". For the same reason, {'; '.join(symptoms[1:])}"
    return joined._replace(evidence=evidence, fix=". ".join(fixes))
