# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets the tests that start no play share the imports of the collection."""

from __future__ import annotations

import functools
import importlib
import os
import socket
import subprocess
import sys
import tempfile
from collections.abc import Container
from pathlib import Path

SITE = Path(__file__).parents[1] / "site"
#: The PYTHONPATH that the developer has set.
PACKAGES = os.environ.get("PYTHONPATH", "")
#: The same with the cache for compiled code.
WITH_CACHE = f"{SITE}:{PACKAGES}".rstrip(":")
#: Whether the node agent may run in a fork of ``node_python.py`` in the present test. See ``tests/conftest.py``.
is_allowed = False


def import_package(name: str, without: Container[str] = ()) -> None:
    """Import the files of a package in ``plugins``, such as ``plugin_utils.common``."""
    package = f"ansible_collections.metal.nodenet.plugins.{name}"
    folder = Path(importlib.import_module(package).__path__[0])
    for path in sorted(folder.rglob("*.py")):
        if path.stem != "__init__" and str(path.relative_to(folder)) not in without:
            importlib.import_module(".".join([package, *path.relative_to(folder).with_suffix("").parts]))


def agent_server() -> str:
    """Return the socket of the process whose forks run the node agent."""
    return f"{_node_server()[0].name}/socket"


@functools.cache
def _node_server() -> tuple[tempfile.TemporaryDirectory[str], subprocess.Popen[bytes]]:
    """Start ``node_python.py``, and return the private folder of its socket. Both end with this process."""
    from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive

    folder, archive = tempfile.TemporaryDirectory(prefix="nodenet-python-"), agent_archive()[0]
    with socket.create_server(f"{folder.name}/socket", family=socket.AF_UNIX) as listener:
        # The last argument is the room for the command line of a client.
        server = subprocess.Popen(
            [sys.executable, "-P", Path(__file__).with_name("node_python.py"), str(listener.fileno()),
             str(len(archive)), " " * 2048],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=[listener.fileno()], start_new_session=True,
            env={**os.environ, "PYTHONPATH": WITH_CACHE})
    server.stdin.write(archive)
    server.stdin.flush()
    return folder, server
