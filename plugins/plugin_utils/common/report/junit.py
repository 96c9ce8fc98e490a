# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes the result of a playbook as JUnit XML, with one test case for each node."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple
from xml.etree import ElementTree

from ....module_utils.finding import FAILED
from ....module_utils.messages import printable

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


def error_cases(errors: Mapping[str, str]) -> list[Case]:
    """Return the cases of hosts that could not be checked. ``errors``: the message of each."""
    return [Case(host, ERROR, FAILED, [message]) for host, message in errors.items()]
