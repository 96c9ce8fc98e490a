# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The processes that only wait for the end of a guard start with each write, so they import little."""

from __future__ import annotations

import subprocess
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive

LIST_IMPORTS = """import runpy, sys
try:
    runpy.run_path(sys.argv.pop(1), run_name="__main__")
finally:
    print(*sys.modules)"""


@pytest.mark.parametrize("options", [["--deadline", "1"], ["--if-broken"]], ids=["timer", "self-check"])
def test_no_code_for_rules_is_imported(tmp_path, options):
    (tmp_path / "nodenet.pyz").write_bytes(agent_archive()[0])
    done = subprocess.run([sys.executable, "-IS", "-c", LIST_IMPORTS, tmp_path / "nodenet.pyz", "--state-dir",
                           tmp_path / "state", "roll-back", "--run", "run-1", *options],
                          capture_output=True, text=True, check=True)
    packages = {name.split(".")[2] for name in done.stdout.split() if name.startswith("nodenet.module_utils.")}
    assert "agent" in packages
    assert packages.isdisjoint({"reconcile", "felix", "kube_proxy", "node_state", "pods"})
