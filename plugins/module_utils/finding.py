# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The results of an audit as data. Verdicts, the table, the page and verify.json are made from them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, NamedTuple, Union

ERROR, DRIFT, UNKNOWN, INFO, WARNING = "error", "drift", "unknown", "info", "warning"
OK, NOT_COMPARED, DIFFERS, FAILED = "ok", "not compared", "differs", "failed"
#: Severities of the diagnosis. ``BROKEN`` is a verdict, too.
BROKEN, NOTE = "broken", "note"
#: The first of these severities that a node has decides its verdict.
VERDICTS = {ERROR: FAILED, BROKEN: BROKEN, DRIFT: DIFFERS, UNKNOWN: NOT_COMPARED}
#: A finding names at most this many subjects.
_MAX_SUBJECTS = 200
#: Stands for the name of the module that is running, which shared code does not know.
_RUNNING_MODULE = "*"
#: The fix of most drift.
REWRITE = "Restart the program that manages these rules. If this collection manages them, review and write again"


class Destination(NamedTuple):
    """What clients connect to."""

    protocol: str = ""
    port: int = 0
    addresses: tuple[str, ...] = ()


class Finding(NamedTuple):
    """One result of an audit."""

    code: str
    severity: str
    #: The module whose rules it concerns; empty for the whole node.
    module: str
    #: Service ports, chains or sets; empty for all rules of the module.
    subject: tuple[str, ...]
    #: The number of subjects, including those that are not named.
    total: int
    #: What was found, for people.
    evidence: str
    fix: str
    #: Only ``nftables_readiness`` reports it.
    destination: Destination = Destination()
    #: The deciding rule, sysctl, route or link. Reports show the findings of a node with the same culprit as one.
    culprit: str = ""
    #: What the culprit does, such as ``replies are dropped``.
    symptom: str = ""

    def caused_by(self, culprit: str, symptom: str) -> Finding:
        """Return the finding with a culprit, unless that is empty."""
        return self._replace(culprit=culprit, symptom=symptom) if culprit else self

    def about(self, subject: Sequence[str], total: int = 0) -> Finding:
        """Return the finding with other subjects. ``total``: their number, if not all are given."""
        return self._replace(subject=tuple(subject[:_MAX_SUBJECTS]), total=max(len(subject), total))

    def with_subjects_of(self, other: Finding) -> Finding:
        """Return the finding with the subjects of both."""
        return self.about(sorted({*self.subject, *other.subject}), max(self.total, other.total))

    def to_json(self) -> dict[str, Any]:
        """Return the finding as results and verify.json have it."""
        fields = {"code": self.code, "severity": self.severity, "module": self.module, "subject": list(self.subject),
                  "total": self.total, "evidence": self.evidence, "fix": self.fix}
        if self.culprit:
            fields.update(culprit=self.culprit, symptom=self.symptom)
        return fields

    @classmethod
    def from_json(cls, found: Mapping[str, Any]) -> Finding:
        """Convert a result of :meth:`to_json`. Raises ``KeyError``, ``TypeError`` and ``ValueError``."""
        return cls(str(found["code"]), str(found["severity"]), str(found["module"]), tuple(map(str, found["subject"])),
                   int(found["total"]), str(found["evidence"]), str(found["fix"]),
                   culprit=str(found.get("culprit", "")), symptom=str(found.get("symptom", "")))


class Code(NamedTuple):
    """A kind of findings. It is a constant in the file that reports it, and docs/findings.md is generated from all."""

    #: Public: never rename or remove one.
    name: str
    severity: str
    #: What the code means, in Markdown, for the manual.
    cause: str
    fix: str
    #: Several modules report it in the same words, so its findings name no module.
    whole_node: bool = False

    def finding(self, evidence: str, subject: Sequence[str] = (), total: int = 0, module: str = "") -> Finding:
        """Return a finding with this code."""
        return Finding(self.name, self.severity, "" if self.whole_node else module, tuple(subject[:_MAX_SUBJECTS]),
                       total or len(subject), evidence, self.fix)

    def message(self, text: str) -> Finding:
        """Return a warning or a cause of the module that is running. :func:`as_finding` adds the module's name."""
        return self.finding(text, module=_RUNNING_MODULE)


#: A warning or a cause. It is a plain text if it has no code of its own.
Message = Union[str, Finding]
PLAIN_WARNING = Code("warning", WARNING, "an object, an option or a foreign rule is probably a mistake",
                     "Check the object, option or rule that the message names")


def text_of(message: Message) -> str:
    """Return the text of a warning or a cause."""
    return message if isinstance(message, str) else message.evidence


def as_finding(message: Message, module: str, default: Code = PLAIN_WARNING) -> Finding:
    """Return a warning or a cause of a module as a finding. A plain text gets the code ``default``."""
    if isinstance(message, str):
        return default.finding(message, module=module)
    return message._replace(module=module) if message.module == _RUNNING_MODULE else message


def cause_key(found: Finding) -> Finding:
    """Return what findings about the same cause have in common."""
    return found._replace(subject=(), total=0)


def merge_subjects(findings: Iterable[Finding]) -> dict[Finding, Finding]:
    """Return one finding for each :func:`cause_key`, with the subjects of all."""
    merged: dict[Finding, Finding] = {}
    for finding in findings:
        known = merged.setdefault(cause_key(finding), finding)
        if known != finding:
            merged[cause_key(finding)] = known.with_subjects_of(finding)
    return merged


def verdict_of(findings: Iterable[Finding]) -> str:
    """Return the verdict about a node."""
    return worst_verdict({one.severity for one in findings})


def worst_verdict(severities: Collection[str]) -> str:
    """Return the verdict about a node whose findings have these severities."""
    return next((verdict for severity, verdict in VERDICTS.items() if severity in severities), OK)
