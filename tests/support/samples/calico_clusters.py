# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The recorded states of a Calico cluster. ``tests/conformance/calico_clusters/README.md`` describes them."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

RECORDINGS = Path(__file__).parents[2] / "conformance/calico_clusters"
STATES = sorted(path.parent.name for path in RECORDINGS.glob("*/truth.json"))
NODES = ("node1", "node2", "node3")


def truth_of(state):
    """Return ``base``, ``cause`` and ``probes`` of a state."""
    return json.loads((RECORDINGS / state / "truth.json").read_text())


def assemble(state, folder):
    """Copy all files of a state into a folder for ``nodenet_saves``, and return the objects of the cluster."""
    if base := truth_of(state).get("base"):
        assemble(base, folder)
    shutil.copytree(RECORDINGS / state, folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("truth.json"))
    return json.loads((folder / "cluster.json").read_text())["items"]


def warnings_of(state):
    """Return the warnings that are right in a state without an outage: its large packets depend on ICMP errors."""
    return {"mtu-too-large"} if state.endswith("pods-mtu-1500") else set()
