# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a command of another ansible-core than the installed one."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

import yaml

from support.harness.fleet import TOP
from support.harness.playbooks import PlaybookRun

OLDEST = re.search(r"\d+\.\d+", yaml.safe_load((TOP / "meta/runtime.yml").read_text())["requires_ansible"])[0]


def run_with(version: str, folder: Path, program: str, *arguments: str, namespace: str = "",
             environment: Mapping[str, str] | None = None) -> PlaybookRun:
    """``namespace``: the network namespace of the controller. ``environment`` has additional variables."""
    packages = subprocess.run([sys.executable, TOP / "tests/tools/other_ansible.py", version], check=True, text=True,
                              stdout=subprocess.PIPE).stdout.strip()
    enter = ["nsenter", f"--net=/run/netns/{namespace}"] if namespace else []
    done = subprocess.run([*enter, sys.executable, f"{packages}/bin/{program}", *arguments], cwd=folder, text=True,
                          env={**os.environ, **(environment or {}), "PYTHONPATH": packages},
                          stdin=subprocess.DEVNULL, capture_output=True, check=False)
    return PlaybookRun(done.returncode, done.stdout, done.stderr)
