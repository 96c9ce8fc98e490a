# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Generate the lists of codes in the manual from the ``Code`` constants: ``findings_docs.py [--check]``."""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterable
from pathlib import Path

from ansible_collections.metal.nodenet.plugins.module_utils.finding import Code
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.all_codes import (
    audit_codes,
    definitions,
    readiness_codes,
)

_DOCS = Path(__file__).resolve().parents[2] / "docs"
#: The generated text follows a line with this comment, in any page.
_MARKER = "<!-- tests/tools/findings_docs.py generates the {} -->\n"
#: A code has the first subject whose pattern is in the path of its file.
_SUBJECTS = {
    "Real connections": r"/connect/|probe|watched",
    "Network policies and Felix": r"polic|felix_",
    "Connection tracking": r"conntrack|flows",
    "Traffic into and out of the cluster": r"masquerading|gress|host_ports|load_balancer|health_check|client_|reply_",
    "The pod network": r"/pod_|/networks/|/across/|tunnel|peers|bgp|wireguard|address_conflicts",
    "Pods, endpoints and DNS": r"workloads|listeners|dns|intent",
    "Firewalls, routes and sysctls": r"drops|judge|reverse_path",
    "Services on a node": r"/diagnosis/",
    "The run, and the comparison of rules": r"",
}


def _sections() -> str:
    paths = {code.name: path.as_posix() for path, code in definitions()}
    by_subject: dict[str, list[Code]] = {subject: [] for subject in reversed(_SUBJECTS)}
    for name, code in audit_codes().items():
        subject = next(subject for subject, pattern in _SUBJECTS.items() if re.search(pattern, paths[name]))
        by_subject[subject].append(code)
    entries = []
    for subject, codes in by_subject.items():
        entries += [f"### {subject}", ""]
        for code in codes:
            first = next(other for other in codes if other.fix == code.fix)
            fix = code.fix if first is code else f"As for [{first.name}](#{first.name})"
            entries += [f"#### {code.name}", "", f"`{code.severity}`: {code.cause}.", "", f"Fix: {fix}.", ""]
    return "\n".join(["", *entries, ""])


def _table(codes: Iterable[Code]) -> str:
    rows = [("code", "severity", "cause"), *((f"`{code.name}`", code.severity, code.cause) for code in codes)]
    header, *lines = ("| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |\n" for row in rows)
    return "".join([header, "|---|---|---|\n", *lines])


def main() -> int:
    """Write the pages, or with ``--check`` return 1 if one is out of date."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing")
    only_check, problems = parser.parse_args().check, []
    # Each with a pattern for the lines that it replaces.
    for name, text, old_line in (("rest of this section", _sections(), r"(?!## ).*"),
                                 ("table of readiness", _table(readiness_codes().values()), r"\|.*")):
        marker = _MARKER.format(name)
        pages = [page for page in _DOCS.glob("*.md") if marker in page.read_text(encoding="utf-8")]
        if not pages:
            problems.append(f"No page in docs has the line {marker.strip()}")
        for page in pages:
            current = page.read_text(encoding="utf-8")
            before, _marker, rest = current.partition(marker)
            generated = before + marker + text + re.sub(rf"\A({old_line}\n)*", "", rest)
            if not only_check:
                page.write_text(generated, encoding="utf-8")
            elif generated != current:
                problems.append(f"docs/{page.name} is out of date. Run tests/tools/findings_docs.py")
    print(*problems, sep="\n", end="\n" if problems else "", file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
