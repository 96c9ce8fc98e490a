# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Requests to a Kubernetes API server, for the controller: with time limits, retries and any kubeconfig."""

from __future__ import annotations

import json
import math
import ssl
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import Any
from urllib.parse import urlencode, urljoin, urlsplit

from ....module_utils.cluster.api_client import without_credentials
from ....module_utils.cluster.api_error import ApiError
from ....module_utils.cluster.file import ClusterFileError
from ..libraries import controller_package
from ..terminal import show_warning
from .api_options import ApiOptions
from .connector import Connector, Credentials
from .login import Login
from .time_limit import NoAnswer, TimeLimit, Work, current_work

#: How often to repeat a request that the server refuses with the header ``Retry-After``, as kubectl does.
_REFUSALS = 10
_RETRY_SECONDS = 1
#: How often to repeat a request whose connection fails.
_RETRIES = 3
#: A connection is not used again after so many seconds. A balancer may have forgotten it without telling either end.
_IDLE_SECONDS = 10
#: A list makes progress with each so many bytes. A server that sends single bytes does not keep a request alive.
_PROGRESS_BYTES = 1 << 14
#: An attempt to connect gets this part of the timeout, but at least so many seconds.
_CONNECTS, _CONNECT_SECONDS = 4, 5
#: A socket is given up so many seconds after its caller has stopped waiting.
_GRACE = 1
_MAX_ERROR_BYTES = 1 << 16


class AlreadyExists(ApiError):
    """An object with the name of the new one exists."""


class KubeTransport:
    """A transport with a connection of its own. Messages name the path, but not the server.

    No request lasts longer than its ``TimeLimit`` allows, with all its retries.
    """

    def __init__(self, connector: Connector, login: Login, limit: TimeLimit, caller_retries: bool) -> None:
        self.server = connector.server
        self.limit = limit
        self._connector, self._login, self._gives_up = connector, login, not caller_retries
        self._retries = _retry_policy(0 if caller_retries else _RETRIES, limit.timeout)
        #: The pool of urllib3, the credentials with which it was made, and when its last request began.
        self._pool: Any = None
        self._credentials: Credentials | None = None
        self._used_at = -math.inf
        #: Seconds that the last list has waited for its response, or in vain.
        self._last_wait = 0.0
        self._list_ends_at = math.inf

    def get(self, path: str, query: Mapping[str, str], timeout: float) -> Iterator[bytes]:
        """Yield the body of the response as it arrives. Raises :class:`ApiError`.

        A short ``timeout`` finds a dead connection soon. For lists, it grows if the server proves to be slow.
        """
        started = time.monotonic()
        if "watch" in query:
            ends_at = started + float(query["timeoutSeconds"]) + timeout
            yield from self._within(path, partial(self._body, path, query, timeout), timeout, ends_at)
            return
        if "continue" not in query:
            self._list_ends_at = started + self.limit.total
        seconds = min(max(timeout, 2 * self._last_wait), self.limit.timeout)
        # This stays if no response comes.
        self._last_wait = seconds
        try:
            yield from self._within(path, partial(self._body, path, query, seconds), seconds, self._list_ends_at)
        except NoAnswer as error:
            # A caller that waits less than it may can do without the answer.
            if timeout >= self.limit.timeout:
                self._give_up(error, started)
            raise

    def send(self, method: str, path: str, body: Any, query: Mapping[str, str] | None = None) -> Any:
        """Return the response to a request that is harmless if it arrives twice. Raises :class:`ApiError`."""
        started = time.monotonic()
        try:
            [response] = self._within(path, partial(self._send, method, path, body, query or {}), self.limit.timeout,
                                      started + self.limit.total)
        except NoAnswer as error:
            self._give_up(error, started)
            raise
        return response

    def websocket(self, path: str, query: Sequence[tuple[str, str]], protocol: str) -> Any:
        """Return an open WebSocket, with the credentials and the proxy of other requests. Raises :class:`ApiError`."""
        try:
            [stream] = self._within(path, partial(self._websocket, path, query, protocol), self.limit.timeout)
        except NoAnswer:
            # One kubelet may hang. Only if the API server does, the other nodes need not be tried.
            with suppress(ApiError):
                self.send("get", "/version", None)
            raise
        return stream

    def close(self) -> None:
        """Close the connection. The next request opens a new one."""
        if self._pool:
            self._pool.clear()

    def use_next_server(self) -> None:
        """Close the connection. There is only one address, but a balancer may select another server."""
        self.close()

    def _within(self, path: str, produce: Callable[[Credentials], Iterable[Any]], seconds: float,
                ends_at: float = math.inf) -> Iterator[Any]:
        """Yield what a request produces. If the server refuses the credentials, try it once with new ones."""
        if self.limit.reason:
            raise NoAnswer(f"not requested after an earlier failure: {self.limit.reason}")
        try:
            credentials = self._login.credentials()
            try:
                yield from self._in_thread(path, partial(produce, credentials), seconds, ends_at)
            except ApiError as error:
                if error.status != 401:
                    raise
                renewed = self._login.credentials(refused=credentials)
                if renewed == credentials:
                    raise
                yield from self._in_thread(path, partial(produce, renewed), seconds, ends_at)
        except ClusterFileError as error:
            raise NoAnswer(str(error).removeprefix("api: ")) from None

    def _in_thread(self, path: str, produce: Callable[[], Iterable[Any]], seconds: float,
                   ends_at: float) -> Iterator[Any]:
        """Raises :class:`NoAnswer` after ``seconds`` without progress."""
        ends_at = min(ends_at, self.limit.ends_at)
        try:
            yield from Work(produce, seconds, ends_at).values()
        except NoAnswer:
            self.close()
            if time.monotonic() >= ends_at:
                raise NoAnswer(f"{path}: the answer was not complete in time. Check the API server, or increase the "
                               f"option total_timeout ({self.limit.total:g} seconds)") from None
            raise NoAnswer(f"{path}: no answer, or only single bytes, for {seconds:g} seconds. Check the API server "
                           "and the network, or increase the option timeout") from None

    def _give_up(self, error: NoAnswer, started: float) -> None:
        """Spare later requests the same wait, unless the server has answered another thread meanwhile."""
        if self._gives_up and not self.limit.reason and self.limit.answered_at < started:
            self.limit.reason = str(error)

    # --- in the thread of a request ---

    def _request(self, credentials: Credentials, method: str, target: str, body: Any, seconds: float) -> Any:
        """Return a response whose body is not read yet. Raises :class:`ApiError` if it is a refusal."""
        from urllib3 import Timeout

        # Version 1 has this class only here.
        from urllib3.response import HTTPHeaderDict  # type: ignore[attr-defined]

        # An open connection would keep the old client certificate.
        if credentials != self._credentials:
            self.close()
            self._pool, self._credentials = self._connector.pool(credentials), credentials
        elif time.monotonic() > self._used_at + _IDLE_SECONDS:
            self.close()
        self._used_at = time.monotonic()
        headers = HTTPHeaderDict([*self._connector.headers(credentials), ("Accept", "application/json"),
                                  ("Content-Type", "application/json")])
        # Another attempt to connect can reach another server behind a balancer, so leave time for some.
        timeout = Timeout(connect=max(seconds / _CONNECTS, min(seconds, _CONNECT_SECONDS)) + _GRACE,
                          read=seconds + _GRACE)
        # With a body, the method "request" of version 1 would join headers that have the same name.
        response = self._pool.request_encode_url(
            method.upper(), self.server + target, headers=headers, timeout=timeout, retries=self._retries,
            body=None if body is None else json.dumps(body).encode(), preload_content=False)
        if response.status >= 300:
            with closing(response):
                raise self._refusal(response.status, response.read(_MAX_ERROR_BYTES), str(response.reason))
        return response

    def _body(self, path: str, query: Mapping[str, str], seconds: float, credentials: Credentials) -> Iterator[bytes]:
        started, response, is_watch, size = time.monotonic(), None, "watch" in query, 0
        try:
            try:
                response = self._request(credentials, "get", _target(path, query), None, seconds)
            finally:
                if not is_watch and not _is_abandoned():
                    self._last_wait = time.monotonic() - started
            _note_progress()
            for part in response.stream(amt=_PROGRESS_BYTES, decode_content=True):
                size += len(part)
                if is_watch or size >= _PROGRESS_BYTES:
                    size = 0
                    _note_progress()
                yield part
            self.limit.answered_at = time.monotonic()
        except GeneratorExit:
            if response is not None:
                response.close()
            raise
        except ApiError as error:
            raise ApiError(error.status, f"{path}: {error}") from None
        except Exception as error:  # Errors of TLS and the network have no common class.
            if response is None:
                raise self._no_connection(error) from None
            raise ApiError(0, self._login.hide(f"{path}: the response is incomplete: {error}")) from None

    def _send(self, method: str, path: str, body: Any, query: Mapping[str, str], credentials: Credentials) -> list[Any]:
        for attempt in range(_REFUSALS):
            try:
                response = self._request(credentials, method, _target(path, query), body, self.limit.timeout)
                self.limit.answered_at = time.monotonic()
                return [json.loads(response.data)]
            except ApiError as error:
                failure = error
                # Requests that use the same quota at the same time get 409.
                if isinstance(error, AlreadyExists) or error.status not in (409, 429, 503, 504):
                    break
                _note_progress(_RETRY_SECONDS)
            except Exception as error:  # Errors of TLS and the network have no common class.
                failure = self._no_connection(error)
                if attempt:
                    break
            time.sleep(_RETRY_SECONDS)
            if _is_abandoned():
                break
        raise failure

    def _websocket(self, path: str, query: Sequence[tuple[str, str]], protocol: str,
                   credentials: Credentials) -> list[Any]:
        with controller_package("websocket-client"):
            from websocket import WebSocketBadStatusException, create_connection

        seconds = self.limit.timeout + _GRACE
        try:
            # With a socket of its own, the library would also choose its own proxy.
            return [create_connection(
                f"ws{self.server.removeprefix('http')}{_target(path, query)}", seconds,
                socket=self._connector.socket(credentials, seconds),
                header=[f"{name}: {value}" for name, value in self._connector.headers(credentials)],
                subprotocols=[protocol], suppress_origin=True, redirect_limit=0)]
        except WebSocketBadStatusException as error:
            # Old versions do not keep the body.
            body = getattr(error, "resp_body", None) or b""
            raise self._refusal(error.status_code, body, body.decode(errors="replace") or str(error)) from None
        except Exception as error:  # Errors of TLS and the network have no common class.
            raise self._no_connection(error) from None

    def _refusal(self, status: int, body: bytes, default: str) -> ApiError:
        kind = AlreadyExists if _field(body, "reason") == "AlreadyExists" else ApiError
        return kind(status, f"{status} {self._login.hide(_field(body, 'message') or default)[:300]}")

    def _no_connection(self, error: Exception) -> ApiError:
        """Describe why there is no connection, and what to check."""
        if isinstance(error, ClusterFileError):
            return ApiError(0, str(error).removeprefix("api: "))
        # urllib3 wraps an error of the module ssl twice.
        for cause in (error, *getattr(getattr(error, "reason", None), "args", ())):
            if isinstance(cause, ssl.SSLCertVerificationError):
                return ApiError(0, f"the certificate of the server is not trusted: {cause.verify_message}. Check "
                                   "ca_cert or the certificate authority in kubeconfig, and whether the server's "
                                   "certificate has expired")
        proxy = self._connector.proxy
        through = f" through the proxy {without_credentials(proxy.geturl())}" if proxy else ""
        return ApiError(0, self._login.hide(f"cannot connect to the server{through}: {error}. Check host, kubeconfig "
                                            "and context, and the network"))


@contextmanager
def connected(api: Mapping[str, Any], limit: TimeLimit | None = None,
              caller_retries: bool = False) -> Iterator[Callable[[], KubeTransport]]:
    """Log in, and yield a function that returns a new transport. Raises ``ClusterFileError``, without credentials.

    ``api``: the option of ``cluster_snapshot``. ``limit``: by default, one for a process.
    ``caller_retries``: a request without a response is not repeated here, and does not keep later ones from being sent.
    """
    options = ApiOptions(api)
    # A background process has no console. The task that has read the cluster before it has warned.
    if options.warning and limit:
        show_warning(options.warning)
    limit = limit or TimeLimit(api, is_for_process=True)
    connector, login = Connector(options), Login(options, limit.timeout)
    login.credentials()
    try:
        yield partial(KubeTransport, connector, login, limit, caller_retries)
    except ClusterFileError as error:
        raise ClusterFileError(login.hide(str(error))) from None


def _target(path: str, query: Mapping[str, str] | Sequence[tuple[str, str]]) -> str:
    return f"{path}?{urlencode(query)}" if query else path


def _retry_policy(retries: int, max_wait: float) -> Any:
    from urllib3 import Retry

    class Policy(Retry):
        def parse_retry_after(self, retry_after: str) -> float:
            pause = min(super().parse_retry_after(retry_after), max_wait)
            _note_progress(pause)
            return pause

        def increment(self, method: Any = None, url: Any = None, *arguments: Any, **options: Any) -> Any:
            location = options.get("response") and options["response"].get_redirect_location()
            if location and urlsplit(url).scheme == "https" and urlsplit(urljoin(url, location)).scheme != "https":
                raise ApiError(options["response"].status, "the server redirects to a URL without TLS. Check host and "
                                                           "kubeconfig, and the proxy or balancer before the server")
            return super().increment(method, url, *arguments, **options)

        def is_exhausted(self) -> bool:
            return _is_abandoned() or super().is_exhausted()

    return Policy(total=_REFUSALS, connect=retries, read=retries, other=0, raise_on_status=False)


def _note_progress(pause: float = 0) -> None:
    if work := current_work():
        work.note_progress(pause)


def _is_abandoned() -> bool:
    work = current_work()
    return work is not None and work.is_abandoned


def _field(body: Any, name: str) -> str:
    """Return a field of the Status in the body of a response; empty if there is none."""
    try:
        return str(json.loads(body)[name])
    except (ValueError, KeyError, TypeError):
        return ""
