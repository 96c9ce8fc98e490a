# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A small Kubernetes API server with discovery, lists in pages, and errors on request."""

from __future__ import annotations

import json
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

TOKEN = "secret-token-of-the-test"
#: OpenSSL's flag X509_V_FLAG_NO_CHECK_TIME, which the module ssl does not name.
_NO_CHECK_TIME = 0x200000

_DISCOVERY: dict[str, dict[str, Any]] = {
    "/version": {"major": "1", "minor": "36"},
    "/api": {"kind": "APIVersions", "versions": ["v1"]},
    "/api/v1": {"kind": "APIResourceList", "groupVersion": "v1", "resources": []},
    "/apis": {"kind": "APIGroupList", "groups": []},
}


class ApiServer:
    """The content and the errors of the server.

    ``lists`` has API version, kind and objects by path: ``{"/api/v1/services": ("v1", "Service", [objects])}``.
    ``faults`` has the errors of the next requests by path: an HTTP status, ``cut`` (the server closes the connection
    after half of the response), ``half`` (it sends a valid response with half of the body) or None (no error).
    """

    def __init__(self, lists: dict[str, tuple[str, str, list[dict[str, Any]]]]) -> None:
        self.lists = lists
        self.faults: dict[str, list[int | str | None]] = {}
        #: Path, limit and continue token of each request for a list.
        self.requests: list[tuple[str, str, str]] = []
        #: The headers of the last request.
        self.headers: Any = None
        self.host = ""

    def respond(self, path: str, query: dict[str, list[str]]) -> tuple[int, bytes, str]:
        """Return status, body and fault of a response."""
        if path in _DISCOVERY:
            return 200, json.dumps(_DISCOVERY[path]).encode(), ""
        limit, token = query.get("limit", [""])[0], query.get("continue", [""])[0]
        self.requests.append((path, limit, token))
        fault = self.faults[path].pop(0) if self.faults.get(path) else None
        if isinstance(fault, int):
            return fault, _status(fault), ""
        if path not in self.lists:
            return 404, b"404 page not found\n", ""
        version, kind, items = self.lists[path]
        selector = query.get("fieldSelector", [""])[0]
        if selector:
            items = [item for item in items if selector == f"metadata.name={item['metadata']['name']}"]
        start = int(token or 0)
        end = start + int(limit or len(items))
        metadata = {"resourceVersion": "1", **({"continue": str(end)} if end < len(items) else {})}
        body = {"apiVersion": version, "kind": kind + "List", "metadata": metadata, "items": items[start:end]}
        return 200, json.dumps(body).encode(), fault or ""


def _status(code: int, message: str = "") -> bytes:
    return json.dumps({"kind": "Status", "status": "Failure", "message": message or f"fault {code} of the test",
                       "code": code}).encode()


def tls(certificate: tuple[Path, Path], client_ca: Path) -> ssl.SSLContext:
    """Return the settings of a server with this certificate and key, which accepts certificates of ``client_ca``.

    A client without a certificate, or with an expired one, can connect and then gets the answer 401 or 403. The
    Kubernetes API server does the same.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*certificate)
    context.load_verify_locations(client_ca)
    context.verify_mode = ssl.CERT_OPTIONAL
    context.verify_flags |= _NO_CHECK_TIME
    return context


def _refusal(authorization: str | None, connection: Any) -> tuple[int, str]:
    """Return status and message for a client without valid credentials, or status 0."""
    certificate = connection.getpeercert() if isinstance(connection, ssl.SSLSocket) else None
    if authorization == f"Bearer {TOKEN}":
        return 0, ""
    if certificate and not authorization:
        return (401, "Unauthorized") if ssl.cert_time_to_seconds(certificate["notAfter"]) < time.time() else (0, "")
    return (401, "Unauthorized") if authorization else (403, 'forbidden: User "system:anonymous" cannot list resource')


@contextmanager
def api_server(lists: dict[str, tuple[str, str, list[dict[str, Any]]]],
               context: ssl.SSLContext | None = None) -> Iterator[ApiServer]:
    """Run a server on 127.0.0.1 that requires ``TOKEN`` or, with the settings from ``tls``, a client certificate.

    With TLS, each request needs a new connection, so that the client's certificate is always used.
    """
    server = ApiServer(lists)

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_GET(self) -> None:
            url, server.headers = urlsplit(self.path), self.headers
            path = url.path.rstrip("/")
            refusal, message = _refusal(self.headers.get("Authorization"), self.connection)
            if refusal == 401 or (refusal and path not in _DISCOVERY):
                status, body, fault = refusal, _status(refusal, message), ""
            else:
                status, body, fault = server.respond(path, parse_qs(url.query))
            half = body[:len(body) // 2]
            self.send_response(status)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(half if fault == "half" else body)))
            if context:
                self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(half if fault else body)
            if fault == "cut":
                self.close_connection = True

        def log_message(self, format: str, *args: Any) -> None:
            pass

    class Server(ThreadingHTTPServer):
        def handle_error(self, request: Any, client_address: Any) -> None:
            """Print nothing if a client does not accept the certificate of the server."""

    http = Server(("127.0.0.1", 0), Handler)
    if context:
        # The handshake happens in the thread of the connection, not in the one that accepts it.
        http.socket = context.wrap_socket(http.socket, server_side=True, do_handshake_on_connect=False)
    threading.Thread(target=http.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()
    server.host = f"{'https' if context else 'http'}://127.0.0.1:{http.server_port}"
    try:
        yield server
    finally:
        http.shutdown()
        http.server_close()
