# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The cluster and the inventory of a user, for the tests of the scenario that users copy."""

from __future__ import annotations

import select
import socket
from pathlib import Path

import yaml

TOP = Path(__file__).resolve().parents[3]


def exported_items():
    files = (TOP / "molecule/kube_nat/files/cluster.yml", TOP / "tests/acceptance/cluster.yml")
    return [item for path in files for item in yaml.safe_load(path.read_text())["items"]]


def write_files(folder, files):
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content if isinstance(content, str) else yaml.safe_dump(content))


class Production(socket.socket):
    """A local port that stands for the real nodes and the real API server."""

    def __init__(self):
        super().__init__()
        self.bind(("127.0.0.1", 0))
        self.listen()
        self.port = self.getsockname()[1]

    def was_contacted(self):
        return bool(select.select([self], [], [], 0)[0])

    def kubeconfig(self):
        return {"current-context": "production", "users": [{"name": "admin", "user": {"token": "none"}}],
                "contexts": [{"name": "production", "context": {"cluster": "production", "user": "admin"}}],
                "clusters": [{"name": "production", "cluster": {"server": f"http://127.0.0.1:{self.port}"}}]}
