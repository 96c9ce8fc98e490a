# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Starts a process on the controller that outlives its task."""

from __future__ import annotations

import importlib
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path


def start_process(module: str, job: bytes, descriptors: Sequence[int] = ()) -> None:
    """Run a module of the collection with ``job`` as its input. It inherits ``descriptors``. Raises ``OSError``."""
    roots = [str(Path(next(iter(importlib.import_module(f"ansible_collections.{name}").__path__))).parents[2])
             for name in ("metal.nodenet", "kubernetes.core")]
    # Credentials must not be on the command line.
    process = subprocess.Popen([sys.executable, "-P", "-m", module], stdin=subprocess.PIPE, start_new_session=True,
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, pass_fds=descriptors,
                               env={**os.environ, "PYTHONPATH": os.pathsep.join([*roots, *filter(None, sys.path)])})
    if process.stdin:
        with process.stdin:
            process.stdin.write(job)
