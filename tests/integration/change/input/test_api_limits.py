# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""No read of the API waits for ever, whatever the server does. One that makes progress succeeds."""

# pylint does not see that an earlier item of a with statement has unpacked a name.
# pylint: disable=used-before-assignment

from __future__ import annotations

import base64
import hashlib
import json
import os
import re
import select
import signal
import socket
import subprocess
import sys
import threading
import time
from contextlib import closing, contextmanager, suppress
from itertools import count

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster import listing
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.api_error import ApiError
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.file import ClusterFileError
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.api import read_api
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.time_limit import TimeLimit
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.transport import connected
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.workload_fields import WORKLOAD_RESOURCES
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit import change_log, recorder
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.change_log import UNANSWERED
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.history import History
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.api import read_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.commands import run_command
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.workloads.api import read_workloads
from support.drivers.role import drive
from support.fakes.cluster_api import TOKEN, tls_api_server
from support.harness.waiting import wait_until

OK = b"HTTP/1.1 200 OK\r\nConnection: close\r\n"
NO_ANSWER = "no answer, or only single bytes, for 1 seconds"


@contextmanager
def server(answer, scheme="http", **options):
    """Yield the option ``api`` and the requests. ``answer`` gets a request, and yields bytes and pauses."""
    requests, ended = [], threading.Event()

    def serve(connection):
        with connection, suppress(OSError):
            requests.append(connection.recv(1 << 16))
            for part in answer(requests[-1]):
                if isinstance(part, bytes):
                    connection.sendall(part)
                elif ended.wait(part):
                    return

    def accept():
        with suppress(OSError):
            while True:
                threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield {"host": f"{scheme}://127.0.0.1:{listener.getsockname()[1]}", "api_key": "token", "page_size": 500,
                   "timeout": 1, **options}, requests
        finally:
            ended.set()
            listener.shutdown(socket.SHUT_RDWR)


def silence(_request):
    yield 3600


def drip(start, piece=b" "):
    def answer(_request):
        yield start
        while True:
            yield from (piece, 0.05)
    return answer


def page(token="", names=(), padding=0):
    body = json.dumps({"apiVersion": "v1", "kind": "NodeList", "metadata": {"continue": str(token)},
                       "items": [{"metadata": {"name": name}} for name in names]}).encode() + b" " * padding
    return OK + b"Content-Length: %d\r\n\r\n" % len(body) + body


def read_nodes(api):
    return read_api(["Node"], warnings=[], **api)[1]


@pytest.mark.parametrize(("answer", "scheme"), [
    (silence, "http"), (silence, "https"), (drip(b"\x16\x03\x03\x3f\xff"), "https"), (drip(OK + b"Long:"), "http"),
    (drip(OK + b"\r\n"), "http"), (drip(OK + b"Transfer-Encoding: chunked\r\n\r\n", b"1\r\n \r\n"), "http"),
    (drip(b"HTTP/1.1 500 Error\r\n\r\n"), "http")],
    ids=["silence", "silent handshake", "handshake", "headers", "body", "chunks", "error"])
def test_a_silent_or_dripping_server_gets_one_request(answer, scheme):
    with server(answer, scheme) as (api, requests):
        with pytest.raises(ClusterFileError, match=f"/api/v1/nodes: {NO_ANSWER}"):
            read_nodes(api)
        assert len(requests) <= 1


def test_endless_pages_end(monkeypatch):
    numbers = count(1)
    with server(lambda _request: [page(next(numbers))], timeout=60) as (api, _requests):
        with pytest.raises(ClusterFileError, match=r"total_timeout \(1 seconds\)"):
            read_nodes({**api, "total_timeout": 1})
        monkeypatch.setattr(listing, "_MAX_OBJECTS", 5)
        with pytest.raises(ClusterFileError, match="has not ended after 5 objects"):
            read_nodes(api)
    with (server(lambda _request: [page(1 + next(numbers) % 3)], timeout=60) as (api, _requests),
          pytest.raises(ClusterFileError, match="the same page twice")):
        read_nodes(api)


def test_an_endless_page_ends(monkeypatch):
    monkeypatch.setattr(listing, "_MAX_PAGE_BYTES", 1 << 20)
    with (server(drip(OK + b"\r\n", b" " * (1 << 20)), timeout=60) as (api, _requests),
          pytest.raises(ClusterFileError, match="has not ended after 1048576 bytes")):
        read_nodes(api)


@pytest.mark.slow
def test_a_list_that_takes_longer_than_the_timeout_succeeds_while_it_makes_progress():
    def answer(request):
        response = page(names=["last"]) if b"continue" in request else page("next", ["first"], 40 << 15)
        for start in range(0, len(response), 1 << 15):
            yield from (0.1, response[start:start + (1 << 15)])

    with server(answer, timeout=3) as (api, _requests):
        assert [item["metadata"]["name"] for item in read_nodes(api)] == ["first", "last"]


def test_the_kinds_after_a_silent_one_are_named_and_not_requested():
    notes = []
    with server(silence) as (api, requests):
        limit = TimeLimit(api)
        # No marker says that a kind was read and is empty.
        assert read_workloads(api, WORKLOAD_RESOURCES, notes, limit) == []
        assert read_workloads(api, {"Pod": WORKLOAD_RESOURCES["Pod"]}, notes, limit) == []
        assert len(requests) <= 1
    assert [NO_ANSWER in note for note in notes] == [True, True]
    assert f"the kinds {', '.join(WORKLOAD_RESOURCES)} are not checked" in notes[0]


def test_explain_has_the_limit():
    with server(drip(OK + b"\r\n")) as (api, _requests), pytest.raises(ClusterFileError, match=NO_ANSWER):
        read_objects(parse_names("10.244.1.5", "default/web"), api)


def test_the_requests_for_pods_share_one_wait():
    with server(silence) as (api, requests), connected(api) as new_transport:
        with pytest.raises(ApiError, match=NO_ANSWER):
            new_transport().send("post", "/api/v1/namespaces/default/pods", {})
        with pytest.raises(ApiError, match="not requested after an earlier failure"):
            new_transport().websocket("/exec", [], "v4.channel.k8s.io")
        assert len(requests) <= 1


def test_a_silent_kubelet_does_not_end_the_requests_for_other_nodes():
    with (server(lambda request: silence(request) if b"/exec" in request else [page()], timeout=2) as (api, _requests),
          connected(api) as new_transport):
        with pytest.raises(ApiError, match="/exec: no answer"):
            new_transport().websocket("/exec", [], "v4.channel.k8s.io")
        assert new_transport().send("get", "/api/v1/nodes", None)["kind"] == "NodeList"


def test_a_watch_that_drips_ends_and_the_recorder_can_try_again():
    answer = drip(OK + b"Transfer-Encoding: chunked\r\n\r\n", b"1\r\n \r\n")
    with server(answer) as (api, requests), connected(api, caller_retries=True) as new_transport:
        transport = new_transport()
        for query in ({}, {"watch": "true", "timeoutSeconds": "0"}):
            with pytest.raises(ApiError, match="^/api/v1/nodes: "):
                list(transport.get("/api/v1/nodes", query, 1))
        wait_until(lambda: len(requests) == 2, "both requests have arrived")


def test_the_recorder_tells_all_readers_that_a_confirmation_is_overdue(tmp_path, monkeypatch):
    monkeypatch.setattr(recorder, "PATIENCE", 0)
    (tmp_path / "log").write_text('["", 0, []]\n')
    history = History(listing.RESOURCES["Node"], "", {}, [], dict, print)
    monkeypatch.setattr(recorder.ChangeRecorder, "_record", lambda self: self._answer_readers([history]))

    def last_problem():
        return json.loads((tmp_path / "log").read_text().splitlines()[-1])[-1]

    with closing(recorder.ChangeRecorder({"log": str(tmp_path / "log")})) as recording:
        recording.confirm()
        assert wait_until(last_problem, "it is overdue") == f"{UNANSWERED} (log: {tmp_path}.nodenet.log)"
        history.confirmed = time.monotonic()
        wait_until(lambda: not last_problem(), "the log is confirmed")


def test_a_reader_does_not_wait_for_ever_for_a_recorder_that_confirms_nothing(tmp_path, monkeypatch):
    monkeypatch.setattr(change_log, "PATIENCE", 0.1)
    monkeypatch.setattr(change_log.ChangeLog, "_ask", lambda _log: "")
    (tmp_path / "log").write_text('["", 0, []]\n')
    assert change_log.ChangeLog(str(tmp_path / "log"), 0).wait_for(time.monotonic()) == UNANSWERED


@pytest.mark.parametrize(("start", "piece"), [(b"", b"\x89\0"), (b"\x82\x7e\xff\xff", b"x"), (b"\2\1x", b"\0\1x")],
                         ids=["pings", "one frame", "fragments"])
def test_a_command_whose_stream_only_drips_ends(start, piece):
    def answer(request):
        key = re.search(rb"Sec-WebSocket-Key: (\S+)", request)[1] + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
        return drip(b"HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Protocol: "
                    b"v4.channel.k8s.io\r\nSec-WebSocket-Accept: %s\r\n\r\n"
                    % base64.b64encode(hashlib.sha1(key).digest()) + start, piece)(request)

    with (server(answer, timeout=60) as (api, _requests), connected(api) as new_transport,
          pytest.raises(ApiError, match="the connection ended before the command")):
        run_command(new_transport(), "/pod", "true", b"", 0.5)


@pytest.mark.slow
def test_the_inventory_has_a_timeout(tmp_path):
    with server(silence) as (api, _requests):
        config = kubeconfig(api, "")["kubeconfig"]
        (tmp_path / "config").write_text(json.dumps({**config, "users": [{"name": "c", "user": {"token": "secret"}}]}))
        (tmp_path / "c.nodenet.yml").write_text("plugin: metal.nodenet.cluster\nkubeconfig: config\ntimeout: 1\n")
        (tmp_path / "play.yml").write_text("- hosts: nodes\n")
        assert NO_ANSWER in drive(tmp_path, "play.yml", "--list-hosts", inventory="c.nodenet.yml").flat


def kubeconfig(api, script):
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": "sh", "args": ["-c", script]}
    return {**api, "host": None, "api_key": None, "kubeconfig": {
        "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c"}}],
        "clusters": [{"name": "c", "cluster": {"server": api["host"]}}],
        "users": [{"name": "c", "user": {"exec": plugin}}]}}


def test_a_credential_plugin_gives_its_token():
    login = {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": {"token": TOKEN}}
    with tls_api_server({"/api/v1/nodes": ("v1", "Node", [])}) as secure:
        api = {"host": secure.host, "validate_certs": False, "page_size": 500, "timeout": 60}
        assert read_nodes(kubeconfig(api, f"echo '{json.dumps(login)}'")) == []


def test_a_credential_plugin_that_hangs_is_ended_with_its_children(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    pipe = os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK)
    with server(silence, "https", timeout=2) as (api, requests), open(pipe, "rb") as output:
        with pytest.raises(ClusterFileError, match="the credential plugin sh has not finished within 2 seconds"):
            read_nodes(kubeconfig(api, f"(echo started; sleep 3600) > {tmp_path}/pipe; true"))
        os.set_blocking(pipe, True)
        # This returns when no process has the pipe open any more.
        assert output.read() == b"started\n"
    assert requests == []


def test_a_credential_plugin_ends_with_the_process_group_of_its_task(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    with server(silence, "https", timeout=600) as (api, _requests):
        options = kubeconfig(api, f"sleep 600 > {tmp_path}/pipe")
        script = f"from {read_api.__module__} import read_api; read_api(['Node'], warnings=[], **{options!r})"
        with (subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.DEVNULL, process_group=0) as task,
              open(tmp_path / "pipe", "rb") as output):
            os.killpg(task.pid, signal.SIGKILL)
            assert select.select([output], [], [], 30)[0], "the plugin still has the pipe open"


@pytest.mark.parametrize(("option", "field"), [
    ("ca_cert", "certificate-authority"), ("client_cert", "client-certificate"), ("client_key", "client-key")])
def test_an_empty_certificate_file_is_an_error_and_no_reason_to_use_defaults(tmp_path, option, field):
    (tmp_path / "empty").touch()
    with server(silence, "https") as (api, requests):
        with pytest.raises(ClusterFileError, match=f"api.{option}: the file is empty"):
            read_nodes({**api, option: f"{tmp_path}/empty"})
        options = kubeconfig(api, "")
        options["kubeconfig"]["users"][0]["user"] = {"token": "secret"}
        kind = "cluster" if option == "ca_cert" else "user"
        options["kubeconfig"][f"{kind}s"][0][kind][field] = f"{tmp_path}/empty"
        with pytest.raises(ClusterFileError, match=f"the file in {field} is empty"):
            read_nodes(options)
    assert requests == []


@pytest.mark.parametrize(("script", "message"), [
    ("echo 'your session has ended' >&2; exit 3", "sh has failed with exit code 3. .* your session has ended"),
    ("echo secret", "sh has printed no ExecCredential"), ("echo '{\"status\": {}}'", "no ExecCredential")])
def test_a_credential_plugin_that_fails_is_named_and_no_request_is_anonymous(script, message):
    with (server(silence, "https", timeout=60) as (api, requests),
          pytest.raises(ClusterFileError, match=message) as caught):
        read_nodes(kubeconfig(api, script))
    assert "secret" not in str(caught.value)
    assert requests == []
