# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the programs of the nodes."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

import pytest
from live.binaries import binary

#: tests/tools/setup.sh unpacks Debian's packages here.
_UNPACKED = Path(sys.prefix) / "lab"


def unpacked(name: str) -> Path:
    """Return the path of a program, or of the directory ``cni``, in the unpacked Debian packages."""
    for folder in ("usr/bin", "usr/sbin", "bin", "usr/lib"):
        if (_UNPACKED / folder / name).exists():
            return _UNPACKED / folder / name
    pytest.fail(f"{name} is not in {_UNPACKED}. Run: tests/tools/setup.sh lab", pytrace=False)


def copy_programs(target: Path) -> None:
    """Fill a new directory with the programs, because nodes do not see the home directories of the real machine."""
    shutil.copytree(unpacked("cni"), target / "cni")
    for program in (*map(unpacked, ("containerd", "containerd-shim-runc-v2", "ctr", "runc")),
                    *map(binary, ("etcd", "kubeadm", "kubelet"))):
        shutil.copy(program, target)
