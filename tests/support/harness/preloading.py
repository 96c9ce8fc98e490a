# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets tests share the imports of the collection, unless they have the marker ``new_processes``."""

from __future__ import annotations

import functools
import hashlib
import importlib
import marshal
import os
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Container
from pathlib import Path

import jinja2

SITE = Path(__file__).parents[1] / "site"
PACKAGES = os.environ.get("PYTHONPATH", "")
#: Whether the test support may patch Python, Jinja and Ansible. See "The cost of tests" in CONTRIBUTING.md.
HAS_PATCHES = not os.environ.get("NODENET_NO_PATCHES")
#: Whether the present test may use forks of processes that have imported the collection. See ``tests/conftest.py``.
is_allowed = False


def import_package(name: str, without: Container[str] = ()) -> None:
    """Import the files of a package in ``plugins``, such as ``plugin_utils.common``."""
    package = f"ansible_collections.metal.nodenet.plugins.{name}"
    folder = Path(importlib.import_module(package).__path__[0])
    for path in sorted(folder.rglob("*.py")):
        if path.stem != "__init__" and str(path.relative_to(folder)) not in without:
            importlib.import_module(".".join([package, *path.relative_to(folder).with_suffix("").parts]))


def cache_templates(folder: Path) -> None:
    """Compile each Jinja template once, also across forks. Ansible compiles a template whenever it is used."""
    if not HAS_PATCHES:
        return
    folder.mkdir()
    compile_template = jinja2.Environment.compile

    def compile_once(jinja, source, *arguments, **options):
        # A backslash depends on the place of a template. ansible-core 2.18 calls some filters while it compiles.
        if "\\" in str(source) or (jinja.optimized and jinja.__class__ is not jinja2.Environment):
            return compile_template(jinja, source, *arguments, **options)
        settings = {name: value for name, value in vars(jinja).items() if isinstance(value, (str, bool))}
        path = folder / hashlib.sha256(ascii((type(jinja), settings, source, arguments, options)).encode()).hexdigest()
        if not path.exists():
            own = path.with_suffix(f".{threading.get_native_id()}")
            own.write_bytes(marshal.dumps(compile_template(jinja, source, *arguments, **options)))
            own.replace(path)
        return marshal.loads(path.read_bytes())

    jinja2.Environment.compile = compile_once


def node_environment(is_preloaded: bool, packages: str = "") -> dict[str, str]:
    """Return the variables with which Python starts quickly on a test node. ``packages`` replaces PYTHONPATH."""
    if not HAS_PATCHES:
        return {"PYTHONPATH": packages or PACKAGES}
    return {"PYTHONPATH": f"{SITE}:{packages or PACKAGES}".rstrip(":"),
            "TEST_PYTHON_SERVER": f"{_node_server()[0].name}/socket" if is_preloaded else "/nonexistent"}


@functools.cache
def _node_server() -> tuple[tempfile.TemporaryDirectory[str], subprocess.Popen[bytes]]:
    """Start ``node_python.py``, and return the private folder of its socket. Both end with this process."""
    from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.agent_archive import agent_archive

    folder, archive = tempfile.TemporaryDirectory(prefix="nodenet-python-"), agent_archive()[0]
    with socket.create_server(f"{folder.name}/socket", family=socket.AF_UNIX) as listener:
        server = subprocess.Popen(
            [sys.executable, Path(__file__).with_name("node_python.py"), str(listener.fileno()), str(len(archive))],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, pass_fds=[listener.fileno()], start_new_session=True,
            env={**os.environ, **node_environment(is_preloaded=False)})
    server.stdin.write(archive)
    server.stdin.flush()
    return folder, server
