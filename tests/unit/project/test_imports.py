# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plugins import each other by relative names, and at their start."""

from __future__ import annotations

import ast
import re
from pathlib import Path

_PLUGINS = Path(__file__).parents[3] / "plugins"
#: The timer starts the agent often, and most runs only look for the marker rules. These imports precede any write.
#: An audit writes nothing.
_IMPORTING_LATE = {"action/cluster_snapshot.py", "action/plan_report.py", "module_utils/commands/cli.py",
                   "module_utils/agent/healing/heal.py", "module_utils/agent/healing/markers.py"}


def test_imports_are_relative_and_not_in_functions():
    """Packed code has only relative imports. A late import could fail between a write and its undo."""
    late = set()
    for path in _PLUGINS.rglob("*.py"):
        source = path.read_text(encoding="utf-8")
        # To parse all files takes seconds.
        if not re.search(r" from \.|(from|import) .*metal\.nodenet", source):
            continue
        for node in ast.walk(ast.parse(source)):
            if isinstance(node, (ast.Import, ast.ImportFrom)):
                assert "metal.nodenet" not in ast.unparse(node), path
            if isinstance(node, ast.FunctionDef) and any(getattr(inner, "level", 0) for inner in ast.walk(node)):
                late.add(str(path.relative_to(_PLUGINS)))
    assert late == _IMPORTING_LATE
