# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A request to a program on the node ends in time, whatever the program sends."""

from __future__ import annotations

import socket
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from itertools import chain, repeat

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect import running
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.local_http import http_get

HEAD = b"HTTP/1.0 200 OK\r\n\r\n"


@contextmanager
def server(parts: Iterable[bytes], pause: float = 0) -> Iterator[int]:
    """Answer one request on loopback with these parts, and yield the port."""
    def answer() -> None:
        with suppress(OSError), listener.accept()[0] as connection:
            connection.recv(4096)
            for part in parts:
                connection.sendall(part)
                time.sleep(pause)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(10)
        thread = threading.Thread(target=answer, daemon=True)
        thread.start()
        yield listener.getsockname()[1]
        thread.join(10)


@pytest.mark.parametrize(("parts", "status", "body"), [
    ([HEAD, b"a\r\n\r\n", b"b"], 200, b"a\r\n\r\nb"), ([b"HTTP/1.1 503 No\r\nA: b\r\n\r\nwhy"], 503, b"why"),
    ([b"SSH-2.0-OpenSSH\r\n\r\n{}"], 0, b""), ([], 0, b"")])
def test_a_response_has_status_and_body(parts, status, body):
    with server(parts) as port:
        assert http_get("127.0.0.1", port, "/", 10, 4096) == (status, body, None)


def test_a_refused_connection_is_no_timeout():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        assert isinstance(http_get(*unused.getsockname(), "/", 10, 4096).error, ConnectionRefusedError)


def test_an_endless_response_is_cut():
    with server(chain([HEAD], repeat(b"x" * 1000))) as port:
        status, body, error = http_get("127.0.0.1", port, "/", 10, 4096)
    assert (status, error) == (200, None)
    assert 4000 < len(body) < 2 * 4096


def test_single_bytes_do_not_extend_the_limit():
    with server(chain([HEAD], repeat(b"x", 500)), pause=0.02) as port:
        status, body, error = http_get("127.0.0.1", port, "/", 0.5, 4096)
    assert isinstance(error, socket.timeout)
    assert status == 200
    assert len(body) < 100


def test_a_kube_proxy_that_sends_single_bytes_has_no_pages(monkeypatch):
    monkeypatch.setattr(running, "_PAGE_SECONDS", 0.2)
    with server(chain([HEAD], repeat(b"x", 500)), pause=0.02) as port:
        assert running._pages("127.0.0.1", port) == {}
