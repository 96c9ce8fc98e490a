# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Other versions of the collection, from the history of this checkout."""

from __future__ import annotations

import subprocess
from pathlib import Path


def export_collection(commit: str, collections: Path) -> Path:
    """Write the collection of a commit below a directory for ``ANSIBLE_COLLECTIONS_PATH``, and return its path."""
    tree = collections / "ansible_collections/metal/nodenet"
    tree.mkdir(parents=True)
    archive = subprocess.check_output(["git", "-C", Path(__file__).resolve().parents[2], "archive", commit])
    subprocess.run(["tar", "-x", "-C", tree], check=True, input=archive)
    return tree
