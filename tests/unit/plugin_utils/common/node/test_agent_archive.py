# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the node agent as a zip file."""

from __future__ import annotations

import subprocess
import sys
from collections import Counter

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive

PRINT_COMPILED = """import runpy, sys
sys.addaudithook(lambda event, arguments: event == "compile" and print(arguments[1], file=sys.stderr))
runpy.run_path(sys.argv.pop(1), run_name="__main__")"""


def test_sources_are_compiled_once(tmp_path):
    # With another hash, the archive gets no bytecode that an earlier play has left on this machine.
    (tmp_path / "nodenet.pyz").write_bytes(b"#\n" + agent_archive()[0])
    done = subprocess.run([sys.executable, "-I", "-S", "-c", PRINT_COMPILED, tmp_path / "nodenet.pyz", "--help"],
                          capture_output=True, text=True, check=True)
    counts = Counter(line.partition("/module_utils/")[2] for line in done.stderr.splitlines())
    assert counts["commands/cli.py"] == 1
    assert {name for name, count in counts.items() if count > 1} <= {
        "", "__init__.py", "code_archive.py", "kept_code.py"}
