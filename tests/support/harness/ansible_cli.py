# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run ``ansible``, ``ansible-playbook`` and ``ansible-inventory`` as users do: in a new process, without patches."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from support.harness.preloading import PACKAGES


def run_ansible(program: str, *arguments: str, folder: Path | None = None,
                environment: Mapping[str, str] | None = None,
                collections: str = "", namespace: str = "") -> subprocess.CompletedProcess[str]:
    """Run one of these programs in ``folder``.

    ``environment`` has additional variables. ``collections``: where Ansible finds another version of the collection.
    ``namespace``: the network namespace of the controller.
    """
    variables = {**os.environ, "PYTHONPATH": PACKAGES, **(environment or {})}
    if collections:
        variables["ANSIBLE_COLLECTIONS_PATH"] = f"{collections}:{sys.prefix}/collections"
    enter = ["nsenter", f"--net=/run/netns/{namespace}"] if namespace else []
    return subprocess.run([*enter, Path(sys.executable).with_name(program), *arguments], cwd=folder, env=variables,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
