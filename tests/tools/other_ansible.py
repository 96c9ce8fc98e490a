# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Installs another ansible-core into the virtual environment, and prints the directory for ``PYTHONPATH``.

    other_ansible.py 2.18
"""

from __future__ import annotations

import fcntl
import subprocess
import sys
from pathlib import Path


def install(version: str) -> Path:
    """Install the newest patch release of a version, unless one is installed. Return its directory."""
    folder = Path(sys.prefix, "ansible-core", version)
    folder.parent.mkdir(exist_ok=True)
    with open(folder.parent / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / ".complete").exists():
            subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check",
                            "--no-deps", "--no-compile", "--upgrade", "--target", str(folder),
                            f"ansible-core=={version}.*"], check=True, stdout=sys.stderr)
            (folder / ".complete").touch()
    return folder


if __name__ == "__main__":
    print(install(sys.argv[1]))
