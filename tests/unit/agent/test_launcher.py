# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The launcher of the units chooses a Python that can run the agent."""

from __future__ import annotations

import shlex
import subprocess
import sys

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.launcher import UNIT_LAUNCHER

#: Runs the code of the option -c as Python 3.8 would.
OLD = f'#!/bin/sh\nexec {sys.executable} "$1" "import sys; sys.version_info = (3, 8); $2"\n'


@pytest.mark.parametrize("preferred", ["gone", "python3", "python3.9"])
def test_it_skips_missing_and_old_interpreters(tmp_path, preferred):
    (tmp_path / "python3").write_text(OLD)
    (tmp_path / "python3").chmod(0o755)
    (tmp_path / "python3.9").symlink_to(sys.executable)
    code = "import sys; assert sys.version_info >= (3, 9); print(sys.executable)"
    used = subprocess.check_output([*shlex.split(UNIT_LAUNCHER), tmp_path / preferred, "-c", code],
                                   env={"PATH": str(tmp_path)})
    assert preferred != "python3.9" or used.decode().strip() == str(tmp_path / preferred)
