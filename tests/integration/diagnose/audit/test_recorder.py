# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The log of changes counts as complete only if it is, whatever happens to the connections and to the server."""

from __future__ import annotations

import json
import math
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import LIST, WATCH, LogEntry
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit import change_log
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.change_log import ChangeLog
from support.drivers.recording import confirmed_changes, recording
from support.fakes.balancer import balancer
from support.fakes.certificates import Authority
from support.fakes.cluster_api import HOST, TOKEN, api_server, tls
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, service

SERVICES, SLICES = "/api/v1/services", "/apis/discovery.k8s.io/v1/endpointslices"
MOVED = endpoint_slice("10.244.1.6", name="web-a")


@pytest.fixture
def ca(tmp_path):
    return Authority(tmp_path, "ca")


@pytest.fixture
def api(ca):
    lists = {SERVICES: ("v1", "Service", [service()]),
             SLICES: ("discovery.k8s.io/v1", "EndpointSlice", [endpoint_slice("10.244.1.5", name="web-a")])}
    with api_server(lists, tls(ca.issue("server"), ca.path)) as server:
        yield server


@pytest.fixture
def record(api, ca, tmp_path):
    """Yield the log, and the balancer through which the recorder reaches the server."""
    @contextmanager
    def start():
        listener, port = socket.create_server((HOST, 0)), int(api.host.rpartition(":")[2])
        with balancer(listener, lambda: socket.create_connection((HOST, port))) as between, recording(
                tmp_path, host=f"https://{HOST}:{listener.getsockname()[1]}", api_key=TOKEN,
                ca_cert=str(ca.path)) as log:
            wait_until(lambda: {path for path, query in api.requests if "watch" in query} == {SERVICES, SLICES},
                       "the watches have begun")
            yield log, between

    return start


def lists_of(api, path):
    return [query for requested, query in api.requests if requested == path and "watch" not in query]


def add_services(api, count):
    api.put(*(service(f"s{number}", clusterIP=f"10.97.{number // 250}.{number % 250 + 1}") for number in range(count)))


@pytest.mark.slow
@pytest.mark.parametrize("handshakes", [0, 3])
def test_silent_connections_are_replaced(api, record, handshakes):
    with record() as (log, between):
        between.hang(handshakes)
        changed = time.monotonic()
        api.put(MOVED)
        assert confirmed_changes(log) == [("web-a", WATCH)]
        # The old state counts until the controller knows the new one, and no longer.
        assert changed <= log.changes[0].time <= time.monotonic()


@pytest.mark.slow
def test_one_silent_watch_cannot_hide_an_object_that_came_and_went(api, record):
    with record() as (log, _between):
        api.silent.add(SERVICES)
        api.put(service("brief", clusterIP="10.96.0.99"))
        api.delete("Service", "default", "brief")
        lists = len(lists_of(api, SERVICES))
        with ThreadPoolExecutor() as pool:
            changes = pool.submit(confirmed_changes, log)
            wait_until(lambda: changes.done() or len(lists_of(api, SERVICES)) > lists, "the Services are listed")
            api.silent.clear()
            assert changes.result() == [("brief", WATCH)] * 2


@pytest.mark.slow
@pytest.mark.parametrize("services", [0, 600])
def test_a_cache_that_lags_is_bypassed(api, record, services):
    add_services(api, services)
    with record() as (log, _between):
        api.cached_version = api.version
        api.put(service("new", clusterIP="10.96.0.99"))
        assert confirmed_changes(log) == [("new", LIST)]


@pytest.mark.slow
def test_an_expired_watch_is_replaced_by_a_list(api, record):
    with record() as (log, _between):
        with api.changed:
            api.put(MOVED)
            api.expire()
        assert confirmed_changes(log) == [("web-a", LIST)]


@pytest.mark.slow
def test_lists_replace_a_forbidden_watch_and_survive_a_silent_connection(api, record):
    api.watch_errors = {SERVICES: 403, SLICES: 403}
    with record() as (log, between):
        between.hang()
        api.put(MOVED)
        assert confirmed_changes(log) == [("web-a", LIST)]
    assert sum("watch" in query for _path, query in api.requests) == 2


@pytest.mark.slow
@pytest.mark.parametrize("may_watch", [True, False])
def test_a_failure_is_reported_until_it_is_over(api, record, may_watch):
    api.watch_errors = {} if may_watch else {SLICES: 403}
    with record() as (log, _between):
        api.errors[SLICES] = 500
        api.disconnect()
        api.put(MOVED)
        assert f"{SLICES}: 500" in log.wait_for(time.monotonic())
        api.errors.clear()
        wait_until(lambda: not log.wait_for(time.monotonic()), "the log is complete again")
        assert [change.key[2] for change in log.changes] == ["web-a"]


@pytest.mark.slow
def test_readers_share_a_confirmation_that_reads_one_object_of_a_large_kind(api, record):
    add_services(api, 600)
    with record() as (log, _between), ThreadPoolExecutor(50) as pool:
        api.requests.clear()
        api.put(MOVED)
        moment = time.monotonic() + 1
        readers = [ChangeLog(log._path) for _host in range(50)]
        assert set(pool.map(lambda reader: reader.wait_for(moment), readers)) == {""}
        assert 0 < len(lists_of(api, SERVICES)) < 10
        assert {query["limit"] for query in lists_of(api, SERVICES)} == {"1"}


@pytest.mark.slow
def test_without_bookmarks_a_large_kind_is_confirmed_by_a_list(api, record):
    add_services(api, 600)
    api.sends_bookmarks = False
    with record() as (log, _between):
        api.put(MOVED)
        assert confirmed_changes(log) == [("web-a", WATCH)]


def write_log(path, *entries):
    path.write_text("".join(json.dumps(line) + "\n" for line in (["sha", 0, ["Service"]], *entries)))
    return str(path)


def test_a_log_that_nobody_confirms_is_not_complete(tmp_path):
    log = ChangeLog(write_log(tmp_path / "log", LogEntry(5, "Service", WATCH)))
    assert log.wait_for(1) == f"the background process on the controller has ended (log: {tmp_path}.nodenet.log)"


def test_old_changes_that_were_superseded_are_left_out(tmp_path):
    changes = [LogEntry(at, "Service", WATCH, ("Service", "default", name), {"ports": [at]})
               for at, name in enumerate("abaaba")]
    path = write_log(tmp_path / "log", LogEntry(-math.inf, "", change_log.CONFIRMED), *changes,
                     LogEntry(6, "", change_log.CONFIRMED))
    assert ChangeLog(path).changes == changes
    recent = ChangeLog(path, since=4)
    assert recent.changes == [changes[3], changes[1], *changes[4:]]
    assert recent.wait_for(6) == ""
