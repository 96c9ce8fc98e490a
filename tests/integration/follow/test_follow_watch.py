# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A watch whose server hangs, is overloaded or keeps failing. Pauses are recorded instead of waited for."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from email.utils import formatdate
from pathlib import Path
from queue import Queue

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow.store import Store
from ansible_collections.metal.nodenet.plugins.module_utils.cluster import api_client, watch
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.listing import RESOURCES
from support.fakes.balancer import balancer
from support.fakes.cluster_api import HOST, PORT, TOKEN, ClusterApi, cluster_api, serve
from support.harness.node import Node, enter_namespace
from support.harness.waiting import wait_until
from support.samples.builders import service

SERVICES = "/api/v1/services"


class Watching:
    """A watcher of Services that makes one attempt for each call of :meth:`attempt`."""

    def __init__(self) -> None:
        self.log: list[str] = []
        self.services = Store(50, self.log.append).add("Service", [])
        self.stops: Queue[bool] = Queue()
        self._pauses: Queue[float] = Queue()

    def attempt(self) -> float:
        """Return the pause that the watcher wants afterwards."""
        self.stops.put(False)
        return self._pauses.get(timeout=60)

    def run(self, one: Node, access: api_client.ApiAccess, options: watch.WatchOptions) -> None:
        """Watch from a node."""
        enter_namespace(one.name)
        self.stops.get()
        watch.Watcher(api_client.ApiClient(access), RESOURCES["Service"], self.services, options).run(self._pause)

    def _pause(self, seconds: float) -> bool:
        self._pauses.put(seconds)
        return self.stops.get()


@contextmanager
def watching(one: Node, folder: Path, *ports: int, **options: float) -> Iterator[Watching]:
    """Watch the servers on these ports of a node."""
    access = api_client.ApiAccess(tuple(f"https://{HOST}:{port}" for port in ports), str(folder / "ca.crt"),
                                  str(folder / "token"))
    watcher = Watching()
    threading.Thread(target=watcher.run, args=(one, access, watch.WatchOptions(**options)), daemon=True).start()
    try:
        yield watcher
    finally:
        watcher.stops.put(True)


@pytest.fixture
def api(nft_node: Node, tmp_path: Path) -> Iterator[ClusterApi]:
    """A cluster with one Service."""
    with cluster_api(nft_node, tmp_path) as one:
        one.put(service())
        yield one


@pytest.mark.slow
def test_a_server_that_hangs_behind_a_balancer_is_left(nft_node: Node, api: ClusterApi, tmp_path: Path,
                                                       monkeypatch: pytest.MonkeyPatch) -> None:
    # The limit also holds if the balancer selects the same server once more.
    assert watch.WatchOptions().silence + api_client._TIMEOUT + (2 + 4) * watch._FIRST_DELAY <= 45
    monkeypatch.setattr(watch, "_WATCH_SECONDS", (1, 1))
    with balancer(nft_node.listen(HOST, 6444), lambda: nft_node.connect(HOST, PORT)) as between, watching(
            nft_node, tmp_path, 6444, silence=6) as watcher:
        assert [watcher.attempt(), watcher.attempt()] == [0, 0]
        assert between.connections == 2, "one for the list, and one for all watches"
        between.hang()
        api.put(service(name="new"))
        watcher.attempt()
        assert watcher.services.problem
        watcher.attempt()
        assert len(watcher.services.items()) == 2


@pytest.mark.parametrize("status", [429, 503])
def test_the_next_server_replaces_an_overloaded_one(nft_node: Node, api: ClusterApi, tmp_path: Path,
                                                    status: int) -> None:
    overloaded = ClusterApi()
    overloaded.errors[SERVICES] = status
    with serve(overloaded, nft_node.listen(HOST, 6444), tmp_path) as server, watching(
            nft_node, tmp_path, 6444, PORT) as watcher:
        watcher.stops.put(False)
        wait_until(lambda: watcher.services.complete or watcher.log, "the list has arrived or failed")
        server.shutdown()
        assert (watcher.log, len(overloaded.requests)) == ([], 1)


@pytest.mark.slow
@pytest.mark.parametrize("way", ["next server", "balancer", "closed after each response"])
def test_a_restore_is_noticed_on_a_new_connection_without_a_failure(nft_node, api, tmp_path, monkeypatch, way):
    monkeypatch.setattr(watch, "_WATCH_SECONDS", (1, 1))
    monkeypatch.setattr(watch, "_TRIAL_SECONDS", 1)
    api.put(service(), service())
    restored, backend = ClusterApi(), PORT
    restored.put(service(), service(name="restored"))
    if way == "closed after each response":
        restored.headers["Connection"] = "close"
    with (serve(restored, nft_node.listen(HOST, 6444), tmp_path) as server,
          balancer(nft_node.listen(HOST, 6445), lambda: nft_node.connect(HOST, backend)) as between,
          watching(nft_node, tmp_path, *([6445] if way == "balancer" else [PORT, 6444]),
                   checks_version=True) as watcher):
        for _attempt in range(3):
            watcher.attempt()
        assert sum("limit" in query for _path, query in api.requests) <= 1, "one comparison for each connection"
        backend, api.errors[SERVICES] = 6444, 503
        between.cut()
        watcher.attempt()
        watcher.attempt()
        server.shutdown()
        assert (len(watcher.services.items()), watcher.log) == (2, [])


@pytest.mark.parametrize("as_date", [False, True])
def test_retry_after_is_obeyed(nft_node: Node, api: ClusterApi, tmp_path: Path, as_date: bool) -> None:
    api.errors[SERVICES] = 429
    api.headers["Retry-After"] = formatdate(time.time() + 250, usegmt=True) if as_date else "250"
    with watching(nft_node, tmp_path, PORT) as watcher:
        assert 100 < watcher.attempt() <= 250
        watcher.attempt()
        assert len(api.requests) == 1


@pytest.mark.parametrize("status", [403, 410, 503])
def test_a_watch_that_keeps_failing_backs_off(nft_node: Node, api: ClusterApi, tmp_path: Path, status: int) -> None:
    api.watch_errors[SERVICES] = status
    with watching(nft_node, tmp_path, PORT) as watcher:
        pauses = [watcher.attempt() for _attempt in range(2)]
        problem = watcher.services.problem
        pauses += [watcher.attempt() for _attempt in range(6)]
        assert pauses[0] <= 1.6 and 15 <= pauses[-1] <= 30
        assert problem and watcher.services.problem == problem
        api.watch_errors.clear()
        assert watcher.attempt() == 0
        assert watcher.log[1:] == ["Service: up to date again"]


def test_an_invalid_token_is_not_logged(nft_node: Node, api: ClusterApi, tmp_path: Path) -> None:
    (tmp_path / "token").write_text(f"{TOKEN}\n{TOKEN}")
    with watching(nft_node, tmp_path, PORT) as watcher:
        watcher.attempt()
        assert TOKEN not in watcher.log[0]
        assert "must contain one line" in watcher.log[0]
