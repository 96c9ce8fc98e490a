# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Processes that have the name of another program, such as kube-proxy."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from support.harness.node import Node

_SERVER = """
import json, sys
from http.server import BaseHTTPRequestHandler, HTTPServer
pages = json.loads(sys.argv[3])
class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path in pages else 404)
        self.end_headers()
        self.wfile.write(pages.get(self.path, "").encode())
    def log_message(self, *arguments):
        pass
HTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
"""


@contextmanager
def running(name: str, one: Node, folder: Path, environment: Mapping[str, str] | None = None) -> Iterator[None]:
    """Run a process called ``name``, which does nothing, in the network namespace of the node."""
    program = folder / name
    shutil.copy(shutil.which("sleep") or "", program)
    with _started(name, one, [str(program), "600"], environment):
        yield


@contextmanager
def kube_proxy(one: Node, folder: Path, pages: Mapping[str, str], address: str = "127.0.0.1:10249",
               arguments: Sequence[str] = ()) -> Iterator[None]:
    """Run a process called kube-proxy that serves these pages over HTTP. ``arguments``: its command line."""
    program = folder / "kube-proxy"
    program.symlink_to(sys.executable)
    # The real one sets this when it starts.
    one.exec("sysctl", "-qw", "net.netfilter.nf_conntrack_tcp_timeout_close_wait=3600")
    host, _colon, port = address.rpartition(":")
    with _started("kube-proxy", one, [str(program), "-c", _SERVER, host, port, json.dumps(pages), *arguments]):
        deadline = time.monotonic() + 20
        while one.status("bash", "-c", f"exec 3<>/dev/tcp/{host}/{port}"):
            assert time.monotonic() < deadline, "kube-proxy does not listen"
            time.sleep(0.05)
        yield
    program.unlink()


@contextmanager
def process(one: Node, command: Sequence[str], **options: Any) -> Iterator[subprocess.Popen[str]]:
    """Run a command in the network namespace of the node until the end of the block."""
    started = subprocess.Popen(["ip", "netns", "exec", one.name, *command], text=True, **options)
    try:
        yield started
    finally:
        started.kill()
        started.wait()


@contextmanager
def _started(name: str, one: Node, command: Sequence[str],
             environment: Mapping[str, str] | None = None) -> Iterator[None]:
    with process(one, command, env={**os.environ, **(environment or {})}) as started:
        _wait_for(name, lambda: [str(started.pid)])
        yield


def _wait_for(name: str, pids: Callable[[], Sequence[str]]) -> None:
    """Wait until one of the processes runs the program ``name``."""
    deadline = time.monotonic() + 10
    while name not in [Path(f"/proc/{pid}/comm").read_text().strip() for pid in pids()]:
        assert time.monotonic() < deadline, f"{name} did not start"
        time.sleep(0.01)
