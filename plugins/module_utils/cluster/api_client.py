# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Requests to a Kubernetes API server, for nodes: with Python's standard library only.

The controller uses ``plugin_utils/common/cluster/transport.py``, which supports everything in a kubeconfig.
"""

from __future__ import annotations

import json
import re
import socket
import ssl
import time
from collections.abc import Iterator, Mapping
from email.utils import mktime_tz, parsedate_tz
from http.client import HTTPConnection, HTTPException, HTTPResponse, HTTPSConnection
from typing import NamedTuple
from urllib.parse import urlencode, urlsplit

from .api_error import ApiError

#: Seconds to wait for a connection, and for its TLS handshake.
_TIMEOUT = 5.0
#: A balancer or firewall that tracks flows forgets a quiet watch without such packets.
_KEEPALIVE_SECONDS = 10
#: A longer ``Retry-After`` is cut to so many seconds.
_MAX_RETRY_AFTER = 300.0
_MAX_MESSAGE_BYTES = 10_000
_READ_BYTES = 1 << 16


class ApiAccess(NamedTuple):
    """How to reach the API. The files can be replaced at any time."""

    #: URLs such as ``https://192.0.2.1:6443``. If one server does not answer, the next one is used.
    servers: tuple[str, ...]
    #: The certificate authorities of the servers.
    ca_file: str
    #: A bearer token, a client certificate with its key, or both. Empty if there is none.
    token_file: str = ""
    certificate_file: str = ""
    key_file: str = ""
    #: The name in the servers' certificate, if it differs from the URLs.
    server_name: str = ""


class ConnectionCut(ApiError):
    """The other end has closed the connection in the middle of a response."""


class _Request(NamedTuple):
    path: str
    query: Mapping[str, str]
    timeout: float
    body: str | None = None


class ApiClient:
    """Sends requests to one of the API servers, and keeps the connection. Each thread needs its own client."""

    def __init__(self, access: ApiAccess) -> None:
        self._access = access
        #: The first one is in use.
        self._servers = list(access.servers)
        self._connection: _Connection | None = None
        #: How many connections were opened. Behind a balancer, each can lead to another server.
        self.connections = 0
        #: The last failure of each server, and the monotonic time before which it wants no request.
        self._failures: dict[str, tuple[ApiError, float]] = {}

    def get(self, path: str, query: Mapping[str, str], timeout: float) -> Iterator[bytes]:
        """Yield the body of the response as it arrives, after an empty part for the headers. Raises :class:`ApiError`.

        The caller reads it to its end, or calls :meth:`close`. ``timeout``: seconds for which the server may be silent.
        """
        with self._send(_Request(path, query, timeout)) as response:
            yield b""
            try:
                while part := response.read1(_READ_BYTES):
                    yield part
            except (OSError, HTTPException) as error:
                kind = ApiError if isinstance(error, socket.timeout) else ConnectionCut
                raise kind(0, str(error) or type(error).__name__) from None

    def post(self, path: str, value: object, timeout: float) -> HTTPResponse:
        """Return the response to a request with a JSON body, which may be sent twice. Raises :class:`ApiError`."""
        return self._send(_Request(path, {}, timeout, json.dumps(value)))

    def _send(self, request: _Request) -> HTTPResponse:
        token = self._token()
        for server in tuple(self._servers):
            if server not in self._failures or self._failures[server][1] <= time.monotonic():
                try:
                    return self._send_to(server, request, token)
                except ApiError as error:
                    if not error.is_unavailable and error.status < 500:
                        self.close()
                        raise
                    self._failures[server] = error.with_traceback(None), time.monotonic() + error.retry_after
            self.use_next_server()
        errors, times = zip(*(self._failures[server] for server in self._access.servers))
        raise ApiError(max(one.status for one in errors), "; ".join(map(str, errors)), min(times) - time.monotonic())

    def use_next_server(self) -> None:
        """Send the next request to another server, if there is one."""
        self.close()
        self._servers.append(self._servers.pop(0))

    def close(self) -> None:
        """Close the connection. The next request opens a new one."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    def _token(self) -> str:
        path = self._access.token_file
        if not path:
            return ""
        try:
            with open(path, "rb") as file:
                token = file.read().strip()
        except OSError as error:
            raise ApiError(0, f"token_file: {path} cannot be read: {error.strerror}") from None
        # Python's own message about an invalid header would show the token.
        if not re.fullmatch(rb"[ -~]+", token):
            raise ApiError(0, f"token_file: {path} must contain one line of ASCII characters")
        return token.decode()

    def _send_to(self, server: str, request: _Request, token: str) -> HTTPResponse:
        headers = {"Accept": "application/json", "Content-Type": "application/json", "User-Agent": "metal.nodenet",
                   **({"Authorization": f"Bearer {token}"} if token else {})}
        status, retry_after, shown = 0, 0.0, without_credentials(server)
        try:
            response = self._request(server, request, headers)
            if response.status in (200, 201):
                return response
            with response:
                status, retry_after = response.status, _retry_after(response)
                message = f"{shown}{request.path}: {status} {_message(response)}"
        except (OSError, HTTPException, ValueError) as error:
            message = f"{shown}: {str(error) or type(error).__name__}"
        # A proxy may quote the request.
        raise ApiError(status, message.replace(token, "********") if token else message, retry_after)

    def _request(self, server: str, request: _Request, headers: Mapping[str, str]) -> HTTPResponse:
        if self._connection is not None and self._connection.sock is not None:
            try:
                return self._connection.exchange(request, headers)
            except socket.timeout:
                raise
            except (OSError, HTTPException):
                # A server may close a connection between two requests.
                self.close()
        self._connection = _Connection(server, self._access)
        self.connections += 1
        return self._connection.exchange(request, headers)


def without_credentials(url: str) -> str:
    """Return a URL for messages: without a user and a password."""
    return re.sub(r"^(\w+://)?.*@", r"\1", url, flags=re.DOTALL)


class _Connection(HTTPSConnection):
    """A connection that can expect another name in the server's certificate."""

    def __init__(self, server: str, access: ApiAccess) -> None:
        parts = urlsplit(server)
        self._tls = ssl.create_default_context(cafile=access.ca_file)
        # Many clusters have certificates without the extensions that Python requires since version 3.13.
        self._tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if access.certificate_file:
            self._tls.load_cert_chain(access.certificate_file, access.key_file)
        super().__init__(parts.hostname or "", parts.port or 443, timeout=_TIMEOUT, context=self._tls)
        self._server_name = (access.server_name or self.host).removesuffix(".")
        self._prefix = parts.path.rstrip("/")

    def connect(self) -> None:
        """Connect, and verify the server."""
        HTTPConnection.connect(self)
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option in (socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL):
            self.sock.setsockopt(socket.IPPROTO_TCP, option, _KEEPALIVE_SECONDS)
        self.sock = self._tls.wrap_socket(self.sock, server_hostname=self._server_name)

    def exchange(self, request: _Request, headers: Mapping[str, str]) -> HTTPResponse:
        """Send a request, and wait for the headers of the response."""
        url = f"{self._prefix}{request.path}?{urlencode(request.query)}"
        self.request("POST" if request.body else "GET", url, request.body, headers)
        self.sock.settimeout(request.timeout)
        return self.getresponse()


def _retry_after(response: HTTPResponse) -> float:
    """Return the seconds that the header ``Retry-After`` asks for, as a number or as a date."""
    text = response.headers.get("Retry-After", "").strip()
    if text.isdecimal():
        return min(float(text), _MAX_RETRY_AFTER)
    date = parsedate_tz(text)
    return min(mktime_tz(date) - time.time(), _MAX_RETRY_AFTER) if date else 0.0


def _message(response: HTTPResponse) -> str:
    """Return the message in the response to a request that failed."""
    body = response.read(_MAX_MESSAGE_BYTES)
    try:
        return str(json.loads(body)["message"])
    except (ValueError, KeyError, TypeError):
        return response.reason


def is_url(text: str, schemes: tuple[str, ...]) -> bool:
    """Return whether a text has one of these schemes, a host, and no invalid port."""
    try:
        parts = urlsplit(text)
        return parts.scheme in schemes and bool(parts.hostname) and parts.port != 0
    except ValueError:
        return False
