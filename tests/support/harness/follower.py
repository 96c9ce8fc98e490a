# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The program that follows a cluster, on a test node with its API server."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from http.client import HTTPResponse
from pathlib import Path
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import locked
from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import FOLLOW_STATUS, read_runtime_file

from support.fakes.cluster_api import HOST, Cluster, ClusterApi, cluster_api
from support.harness.agent import Agent
from support.harness.node import Node
from support.packets.kernel_trace import inside

_SECONDS = 60


class Follower:
    """A running ``nodenet.pyz follow``."""

    def __init__(self, agent: Agent, log: Path, process: subprocess.Popen[bytes]) -> None:
        self.agent = agent
        self.process = process
        self._log = log

    @property
    def log(self) -> str:
        """Everything that the program has logged."""
        return self._log.read_text()

    @property
    def status(self) -> Mapping[str, Any]:
        """The part ``follow`` of the agent's command ``status``, without the cost of that command."""
        return inside(self.agent.node, lambda: read_runtime_file(FOLLOW_STATUS))

    def wait(self, condition: Callable[[], object], seconds: float = _SECONDS, pause: float = 0.05) -> None:
        """Wait until a condition is true. Many start programs, so a long wait asks less often until the log grows."""
        start = time.monotonic()
        while True:
            log = self.log
            if condition():
                return
            waited = time.monotonic() - start
            assert self.process.poll() is None, self.log
            assert waited < seconds, self.log
            self._wait_for_news(log, min(pause + waited / 4, 1))

    def _wait_for_news(self, log: str, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end and self._log.stat().st_size <= len(log.encode()):
            time.sleep(0.02)

    def wait_for_log(self, text: str, count: int = 1) -> None:
        """Wait until a text appears so many times in the log."""
        self.wait(lambda: self.log.count(text) >= count)

    def wait_for_update(self, after: float = 0) -> None:
        """Wait until the program has ended an update or a check after a time, in seconds since 1970."""
        self.wait(lambda: self.status.get("updated", 0) > after)

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Stop the program between two updates, until the end of the block."""
        with locked(self.agent.state, "test", _SECONDS):
            self.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def wait_until_current(self, api: Cluster) -> None:
        """Wait until all changes of the cluster are applied. Without changes, the program may not run yet."""
        module = self.agent.node.module
        arguments = json.loads((self.agent.folder / "applied/kube_nat_chains.json").read_text())["params"]
        file = self.agent.folder.parent / "now.json"
        file.write_text(json.dumps({"kind": "List", "items": list(api.objects.values())}))
        given = {name: value for name, value in arguments.items() if value is not None and name != "saves"}
        given.update(cluster=str(file), remote_src=True, state_dir="/nonexistent")

        def is_current() -> bool:
            result = module(check=True, **given)
            if result.get("failed"):
                # A failed run reports no change either.
                print(result["msg"])
                return False
            return not result["changed"]

        self._wait_for_news(self.log, 0.5)
        self.wait(is_current, pause=1)


def ask(one: Node, port: int, path: str, method: str = "GET", host: str = HOST) -> tuple[int, str]:
    """Return status and body of a response on a node. The status is 0 if the port is closed."""
    try:
        with one.connect(host, port) as connection, HTTPResponse(connection) as response:
            connection.sendall(f"{method} {path} HTTP/1.0\r\n\r\n".encode())
            response.begin()
            # A response to HEAD announces a body, and must have none. Any other body must be complete.
            return response.status, (response.fp if method == "HEAD" else response).read().decode()
    except ConnectionRefusedError:
        return 0, ""


def write_options(agent: Agent, certificates: Path, port: int = 6443, **options: Any) -> None:
    """Write the configuration of the program."""
    folder = agent.folder / "follow"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "configuration.json").write_text(json.dumps({
        "servers": [f"https://{HOST}:{port}"], "ca_file": str(certificates / "ca.crt"),
        "token_file": str(certificates / "token"), "min_sync_period": 0.1,
        # The size of the table belongs to the whole machine.
        "conntrack": {"max_per_core": 0}, **options}))


def apply_cluster(agent: Agent, objects: list[dict[str, Any]], **options: Any) -> None:
    """Apply the rules of a cluster, as a playbook does."""
    path = agent.folder.parent / "cluster.json"
    path.write_text(json.dumps({"kind": "List", "items": objects}))
    result = agent.node.module(cluster=str(path), remote_src=True, node_name="node-1", layout="1.36",
                               backend=agent.node.backend, **options, **agent.options)
    assert not result.get("failed"), result["msg"]


@contextmanager
def followed_cluster(agent: Agent, objects: list[dict[str, Any]], **options: Any) -> Iterator[ClusterApi]:
    """Apply the rules of a cluster, run its API server on the node, and write the options of the program."""
    certificates = agent.folder.parent / "pki"
    with cluster_api(agent.node, certificates) as api:
        api.replace(objects)
        apply_cluster(agent, objects)
        write_options(agent, certificates, **options)
        yield api


@contextmanager
def follower(agent: Agent, environment: Mapping[str, str] | None = None) -> Iterator[Follower]:
    """Run the program with a Python that has only its standard library, as its systemd unit does."""
    log = agent.folder.parent / "follow.log"
    with open(log, "ab") as output:
        process = subprocess.Popen(agent.command("follow"), stderr=output, env={**os.environ, **(environment or {})})
    try:
        yield Follower(agent, log, process)
    finally:
        process.kill()
        process.wait()
