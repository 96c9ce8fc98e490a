# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Requests to a Kubernetes API server, for the controller: with the package kubernetes, and any kubeconfig."""

from __future__ import annotations

import json
import math
import ssl
import tempfile
import time
from base64 import b64decode
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from ipaddress import ip_address
from typing import Any
from urllib.parse import unquote, urlencode, urlsplit

from ...module_utils.cluster.api_client import ApiError, without_credentials
from ...module_utils.cluster.file import ClusterFileError
from .credential_plugin import plugin_of, with_time_limit
from .kubeconfig import connection_options, hide_credentials
from .time_limit import NoAnswer, TimeLimit, Work, call_within, current_work

#: How often to repeat a request that the server refuses with the header ``Retry-After``, as kubectl does.
_REFUSALS = 10
_RETRY_SECONDS = 1
#: How often to repeat a request whose connection fails.
_RETRIES = 3
#: Options of ``cluster_snapshot`` that are not for the connection.
_READ_OPTIONS = ("kinds", "page_size", "timeout", "total_timeout")
#: A list makes progress with each so many bytes. A server that sends single bytes does not keep a request alive.
_PROGRESS_BYTES = 1 << 14
#: An attempt to connect gets this part of the timeout, but at least so many seconds.
_CONNECTS, _CONNECT_SECONDS = 4, 5
#: A socket or a credential plugin is given up so many seconds after its caller has stopped waiting.
_GRACE = 1


class AlreadyExists(ApiError):
    """An object with the name of the new one exists."""


class KubeTransport:
    """A transport with a connection of its own. Messages name the path, but not the server.

    No request lasts longer than its ``TimeLimit`` allows, with all its retries.
    """

    def __init__(self, client: Any, options: Mapping[str, Any], limit: TimeLimit, gives_up: bool) -> None:
        self.server = without_credentials(str(client.configuration.host))
        self.limit = limit
        self._client, self._options, self._gives_up = client, options, gives_up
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
            [response] = self._within(path, lambda: [self._send(method, path, body, query or {})], self.limit.timeout,
                                      started + self.limit.total)
        except NoAnswer as error:
            self._give_up(error, started)
            raise
        return response

    def websocket(self, path: str, query: Sequence[tuple[str, str]], protocol: str) -> Any:
        """Return an open WebSocket, with the credentials and the proxy of other requests. Raises :class:`ApiError`."""
        try:
            [stream] = self._within(path, lambda: [self._websocket(path, query, protocol)], self.limit.timeout)
        except NoAnswer:
            # One kubelet may hang. Only if the API server does, the other nodes need not be tried.
            with suppress(ApiError):
                self.send("get", "/version", None)
            raise
        return stream

    def close(self) -> None:
        """Close the connection. The next request opens a new one."""
        self._client.client.rest_client.pool_manager.clear()

    def use_next_server(self) -> None:
        """Close the connection. There is only one address, but a balancer may select another server."""
        self.close()

    def _within(self, path: str, produce: Callable[[], Iterable[Any]], seconds: float,
                ends_at: float = math.inf) -> Iterator[Any]:
        """Yield what a request produces. Raises :class:`NoAnswer` after ``seconds`` without progress."""
        if self.limit.reason:
            raise NoAnswer(f"not requested after an earlier failure: {self.limit.reason}")
        ends_at = min(ends_at, self.limit.ends_at)
        try:
            yield from Work(produce, seconds, ends_at).values()
        except NoAnswer:
            self.close()
            if time.monotonic() >= ends_at:
                raise NoAnswer(f"{path}: the answer was not complete in time. Check the API server, or increase the "
                               f"option total_timeout ({self.limit.total:g} seconds)") from None
            raise NoAnswer(f"{path}: no answer, or only single bytes, for {seconds:g} seconds. Check the API server"
                           f"{', the credential plugin' if plugin_of(self._options) else ''} and the network, or "
                           "increase the option timeout") from None

    def _give_up(self, error: NoAnswer, started: float) -> None:
        """Spare later requests the same wait, unless the server has answered another thread meanwhile."""
        if self._gives_up and not self.limit.reason and self.limit.answered_at < started:
            self.limit.reason = str(error)

    # --- in the thread of a request ---

    def _request(self, method: str, path: str, body: Any, query: Mapping[str, str], seconds: float) -> Any:
        # Another attempt to connect can reach another server behind a balancer, so leave time for some.
        timeouts = (max(seconds / _CONNECTS, min(seconds, _CONNECT_SECONDS)) + _GRACE, seconds + _GRACE)
        return self._client.request(method, path, body=body, query_params=list(query.items()), serialize=False,
                                    _request_timeout=timeouts)

    def _body(self, path: str, query: Mapping[str, str], seconds: float) -> Iterator[bytes]:
        from kubernetes.dynamic.exceptions import DynamicApiError

        started, response, is_watch, size = time.monotonic(), None, "watch" in query, 0
        try:
            try:
                response = self._request("get", path, None, query, seconds)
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
        except Exception as error:  # Errors of credentials, TLS and the network have no common class.
            status = int(error.status or 0) if isinstance(error, DynamicApiError) else 0
            if status:
                message = f"{path}: {status} {_message(error)}"
            elif response is None:
                message = _connection_error(error)
            else:
                message = f"{path}: the response is incomplete: {error}"
            raise ApiError(status, hide_credentials(message, self._options)) from None

    def _send(self, method: str, path: str, body: Any, query: Mapping[str, str]) -> Any:
        from kubernetes.dynamic.exceptions import DynamicApiError

        for attempt in range(_REFUSALS):
            try:
                response = json.loads(self._request(method, path, body, query, self.limit.timeout).data)
                self.limit.answered_at = time.monotonic()
                return response
            except DynamicApiError as error:
                status, message = int(error.status or 0), hide_credentials(_message(error), self._options)
                if status == 409 and _field(error.body, "reason") == "AlreadyExists":
                    raise AlreadyExists(status, message) from None
                # Requests that use the same quota at the same time get 409.
                if status not in (409, 429, 503, 504):
                    break
                _note_progress(_RETRY_SECONDS)
            except Exception as error:  # Errors of credentials, TLS and the network have no common class.
                status, message = 0, hide_credentials(_connection_error(error), self._options)
                if attempt:
                    break
            time.sleep(_RETRY_SECONDS)
            if _is_abandoned():
                break
        raise ApiError(status, f"{status} {message}" if status else message)

    def _websocket(self, path: str, query: Sequence[tuple[str, str]], protocol: str) -> Any:
        from websocket import WebSocketBadStatusException, create_connection

        client = self._client.client
        url = f"ws{client.configuration.host.removeprefix('http').rstrip('/')}{path}?{urlencode(query)}"
        try:
            logins = client.configuration.auth_settings().values()
            headers = [*client.default_headers.items(), *((login["key"], login["value"]) for login in logins)]
            return create_connection(
                url, self.limit.timeout + _GRACE,
                header=[f"{name}: {value}" for name, value in headers if value],
                subprotocols=[protocol], suppress_origin=True, redirect_limit=0,
                sslopt=_tls_options(client.configuration), **_proxy_options(client))
        except WebSocketBadStatusException as error:
            body = (getattr(error, "resp_body", None) or b"").decode(errors="replace")
            status, message = error.status_code, f"{error.status_code} {_field(body, 'message') or body[:300]}"
        except Exception as error:  # Errors of credentials, TLS and the network have no common class.
            status, message = 0, _connection_error(error)
        raise ApiError(status, hide_credentials(message, self._options))


@contextmanager
def connected(api: Mapping[str, Any], limit: TimeLimit | None = None,
              caller_retries: bool = False) -> Iterator[Callable[[], KubeTransport]]:
    """Yield a function that returns a new transport. Raises ``ClusterFileError``.

    ``api``: the option of ``cluster_snapshot``. ``limit``: by default, one for a process.
    ``caller_retries``: a request without a response is not repeated here, and does not keep later ones from being sent.

    Afterwards, delete the temporary files of the Kubernetes client, which can contain keys from a kubeconfig.
    The client itself deletes them only when the process ends, and not in Ansible's worker processes.
    """
    options = connection_options({name: value for name, value in api.items() if name not in _READ_OPTIONS})
    limit, before = limit or TimeLimit(api, is_for_process=True), tempfile.tempdir
    with tempfile.TemporaryDirectory(prefix="nodenet-") as folder:
        tempfile.tempdir = folder
        try:
            yield _transports(options, limit, caller_retries)
        except ClusterFileError as error:
            raise ClusterFileError(hide_credentials(str(error), options)) from None
        finally:
            tempfile.tempdir = before


def _transports(options: Mapping[str, Any], limit: TimeLimit, caller_retries: bool) -> Callable[[], KubeTransport]:
    try:
        # Its function get_api_client would also request the server's list of resources, without a time limit.
        from ansible_collections.kubernetes.core.plugins.module_utils.k8s.client import (
            _create_auth_spec,
            _create_configuration,
            _create_headers,
            _set_header,
        )
        from kubernetes.client import ApiClient, Configuration
        from kubernetes.dynamic import DynamicClient
    except ImportError as error:
        raise ClusterFileError("api: the controller needs the collection kubernetes.core and the Python package "
                               f"kubernetes: {error}") from None
    # The client keeps the credentials of an earlier kubeconfig, such as that of the inventory, as its defaults.
    Configuration.set_default(None)
    try:
        settings = _create_auth_spec(**{**with_time_limit(options, limit.timeout + _GRACE),
                                        **_proxy_login(options.get("proxy") or "")})
        login = f"the credential plugin {plugin_of(options)}" if plugin_of(options) else "the login"
        configuration = call_within(
            limit.timeout, partial(_create_configuration, settings),
            f"{login} has not finished within {limit.timeout:g} seconds. Log in first, for example with kubectl, or "
            "increase the option timeout")
        # Like kubectl, use a proxy for a server on this machine only if an option or the kubeconfig names it.
        if not settings.get("proxy") and _is_loopback(urlsplit(configuration.host).hostname or ""):
            configuration.proxy = None
    except NoAnswer as error:
        raise ClusterFileError(f"api: {error}") from None
    except Exception as error:  # Errors of the configuration have no common class.
        raise ClusterFileError(f"api: {_connection_error(error)}") from None
    configuration.retries = _retry_policy(0 if caller_retries else _RETRIES, limit.timeout)

    def new_transport() -> KubeTransport:
        try:
            client = ApiClient(configuration)
        except Exception as error:  # For example, the URL of the proxy is invalid.
            raise ClusterFileError(f"api: {_connection_error(error)}") from None
        for name, value in _create_headers(**options).items():
            _set_header(client, name, value)
        return KubeTransport(DynamicClient(client, discoverer=lambda *_arguments: None), options, limit,
                             gives_up=not caller_retries)

    return new_transport


def _retry_policy(retries: int, max_wait: float) -> Any:
    from urllib3 import Retry

    class Policy(Retry):
        def parse_retry_after(self, retry_after: str) -> float:
            pause = min(super().parse_retry_after(retry_after), max_wait)
            _note_progress(pause)
            return pause

        def is_exhausted(self) -> bool:
            return _is_abandoned() or super().is_exhausted()

    return Policy(total=_REFUSALS, connect=retries, read=retries, other=0, raise_on_status=False)


def _note_progress(pause: float = 0) -> None:
    if work := current_work():
        work.note_progress(pause)


def _is_abandoned() -> bool:
    work = current_work()
    return work is not None and work.is_abandoned


def _is_loopback(host: str) -> bool:
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"


def _proxy_login(url: str) -> dict[str, Any]:
    """Return the option for the credentials in the URL of a proxy, which the client ignores there."""
    login = urlsplit(url).netloc.rpartition("@")[0]
    return {"proxy_headers": {"proxy_basic_auth": unquote(login)}} if login else {}


def _tls_options(configuration: Any) -> dict[str, Any]:
    """Return the TLS settings of the package kubernetes as options of the package websocket."""
    options = {"ca_certs": configuration.ssl_ca_cert, "certfile": configuration.cert_file,
               "keyfile": configuration.key_file, "server_hostname": configuration.tls_server_name}
    return {**{name: value for name, value in options.items() if value},
            **({} if configuration.verify_ssl else {"cert_reqs": ssl.CERT_NONE, "check_hostname": False})}


def _proxy_options(client: Any) -> dict[str, Any]:
    """Return the proxy that a client of the package kubernetes has chosen, as options of the package websocket."""
    pool = client.rest_client.pool_manager
    if not (getattr(pool, "proxy", None) or getattr(pool, "proxy_url", None)):
        return {"http_no_proxy": ["*"]}
    proxy = urlsplit(client.configuration.proxy)
    login = (getattr(pool, "proxy_headers", None) or {}).get("proxy-authorization", "").removeprefix("Basic ")
    # An empty list would be replaced by that of the environment.
    return {"proxy_type": proxy.scheme, "http_proxy_host": proxy.hostname, "http_proxy_port": proxy.port or 80,
            "http_proxy_auth": tuple(b64decode(login).decode().split(":", 1)) if login else None,
            "http_no_proxy": ["invalid"]}


def _connection_error(error: Exception) -> str:
    """Describe why there is no connection, and what to check."""
    # urllib3 wraps an error of the module ssl twice.
    for cause in getattr(getattr(error, "reason", None), "args", ()):
        if isinstance(cause, ssl.SSLCertVerificationError):
            return (f"the certificate of the server is not trusted: {cause.verify_message}. Check ca_cert or the "
                    "certificate authority in kubeconfig, and whether the server's certificate has expired")
    return f"cannot connect to the server: {error}. Check host, kubeconfig and context, and the network"


def _message(error: Any) -> str:
    """Return the server's message in an exception of the client, whose own text has all headers."""
    return _field(error.body, "message") or str(error.reason)[:300]


def _field(body: Any, name: str) -> str:
    """Return a field of the Status in the body of a response; empty if there is none."""
    try:
        return str(json.loads(body)[name])[:300]
    except (ValueError, KeyError, TypeError):
        return ""
