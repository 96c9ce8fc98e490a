# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Generate the tables of codes in the manual from the ``Code`` constants: ``findings_docs.py [--check]``."""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterable
from pathlib import Path

from ansible_collections.metal.nodenet.plugins.module_utils.finding import Code
from ansible_collections.metal.nodenet.plugins.plugin_utils.all_codes import audit_codes, readiness_codes

_DOCS = Path(__file__).resolve().parents[2] / "docs"
#: A table follows a line with this comment, in any page.
_MARKER = "<!-- tests/tools/findings_docs.py generates the table of {} -->\n"
_TABLES = {"the audit": audit_codes, "readiness": readiness_codes}


def _table(codes: Iterable[Code]) -> str:
    rows = [("code", "severity", "cause", "fix"),
            *((f"`{code.name}`", code.severity, code.cause, code.fix) for code in codes)]
    header, *lines = ("| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |\n" for row in rows)
    return "".join([header, "|---|---|---|---|\n", *lines])


def main() -> int:
    """Write the pages, or with ``--check`` return 1 if one is out of date."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing")
    only_check, problems = parser.parse_args().check, []
    for name, read_codes in _TABLES.items():
        marker, codes = _MARKER.format(name), read_codes().values()
        pages = [page for page in _DOCS.glob("*.md") if marker in page.read_text(encoding="utf-8")]
        if codes and not pages:
            problems.append(f"No page in docs has the line {marker.strip()}")
        for page in pages:
            current = page.read_text(encoding="utf-8")
            before, _marker, rest = current.partition(marker)
            generated = before + marker + _table(codes) + re.sub(r"\A(\|.*\n)*", "", rest)
            if not only_check:
                page.write_text(generated, encoding="utf-8")
            elif generated != current:
                problems.append(f"docs/{page.name} is out of date. Run tests/tools/findings_docs.py")
    print(*problems, sep="\n", end="\n" if problems else "", file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
