# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets tests share the imports of the collection, unless they have the marker ``new_processes``."""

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

SITE = Path(__file__).parent / "site"
#: Whether the present test may use forks of processes that have imported the collection. See ``tests/conftest.py``.
is_allowed = False


def import_package(name: str, without: Container[str] = ()) -> None:
    """Import the files of a package in ``plugins``, such as ``plugin_utils.common``."""
    package = f"ansible_collections.metal.nodenet.plugins.{name}"
    folder = Path(importlib.import_module(package).__path__[0])
    for path in sorted(folder.rglob("[a-z]*.py")):
        if path.stem not in without:
            importlib.import_module(".".join([package, *path.relative_to(folder).with_suffix("").parts]))


def node_environment(is_preloaded: bool, packages: str = "") -> dict[str, str]:
    """Return the variables with which Python starts quickly on a test node. ``packages`` replaces PYTHONPATH."""
    environment = {"PYTHONPATH": f"{SITE}:{packages or os.environ.get('PYTHONPATH', '')}"}
    if is_preloaded:
        environment["TEST_PYTHON_SERVER"] = f"{_node_server()[0].name}/socket"
    return environment


@functools.cache
def _node_server() -> tuple[tempfile.TemporaryDirectory[str], subprocess.Popen[bytes]]:
    """Start ``node_python.py``, and return the private folder of its socket. Both end with this process."""
    from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive

    folder, archive = tempfile.TemporaryDirectory(prefix="nodenet-python-"), agent_archive()[0]
    with socket.create_server(f"{folder.name}/socket", family=socket.AF_UNIX) as listener:
        server = subprocess.Popen(
            [sys.executable, SITE.parent / "node_python.py", str(listener.fileno()), str(len(archive))],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=[listener.fileno()], start_new_session=True,
            env={**os.environ, **node_environment(is_preloaded=False)})
    server.stdin.write(archive)
    server.stdin.flush()
    return folder, server
