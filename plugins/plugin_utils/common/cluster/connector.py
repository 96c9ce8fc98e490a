# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Opens connections to the API server. Requests and WebSockets get the same proxy and the same TLS settings."""

from __future__ import annotations

import math
import ssl
import tempfile
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import SplitResult, unquote, urlsplit

from ....module_utils.cluster.api_client import without_credentials
from ....module_utils.cluster.file import ClusterFileError
from ..libraries import controller_package
from .api_options import ApiOptions
from .proxies import address_of, proxy_of


@dataclass(frozen=True, repr=False)
class Credentials:
    """The header ``Authorization``, and a client certificate with its key. Each can be empty."""

    authorization: str
    certificate: str
    key: str
    #: Seconds since the epoch.
    expires: float = field(default=math.inf, compare=False)


class _Trust(ssl.SSLContext):
    """The TLS settings for one peer. Version 1 of urllib3 would leave out a name that is an IP address."""

    peer: str | None = None

    def wrap_socket(self, *arguments: Any, **options: Any) -> ssl.SSLSocket:
        return super().wrap_socket(*arguments, **{**options, "server_hostname": self.peer})

    def wrap_bio(self, *arguments: Any, **options: Any) -> ssl.SSLObject:
        return super().wrap_bio(*arguments, **{**options, "server_hostname": self.peer})


class Connector:
    """Knows where the server is and how to trust it. All methods raise ``ClusterFileError``."""

    def __init__(self, options: ApiOptions) -> None:
        with controller_package("kubernetes"):
            import urllib3
        #: Debian 12 and RHEL 9 have version 1.
        self._has_old_urllib3 = urllib3.__version__.startswith("1.")  # type: ignore[attr-defined]
        self.server = without_credentials(options.server)
        self.proxy = proxy_of(options)
        self._options, self._url = options, urlsplit(self.server)
        self._server_name = options.context.cluster.get("tls-server-name") or self._url.hostname
        if not options.verifies_server:
            urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)

    def headers(self, credentials: Credentials) -> list[tuple[str, str]]:
        """Return the headers of each request. A name can occur several times."""
        headers = [("User-Agent", "metal.nodenet"), *self._options.impersonation()]
        if credentials.authorization:
            headers.append(("Authorization", credentials.authorization))
        return headers

    def pool(self, credentials: Credentials) -> Any:
        """Return a pool manager of urllib3."""
        return self._pool(self._tls_options(credentials))

    def _pool(self, tls: dict[str, Any]) -> Any:
        from urllib3 import PoolManager, ProxyManager

        if not self.proxy:
            return PoolManager(**tls)
        if self.proxy.scheme.startswith("socks"):
            return _socks_pool(self.proxy, tls)
        if self.proxy.scheme == "https":
            tls = {**tls, "proxy_ssl_context": self._trust(self.proxy.hostname)}
            tls["proxy_ssl_context"].load_default_certs()
        return ProxyManager(without_credentials(self.proxy.geturl()), proxy_headers=self._proxy_headers(self.proxy),
                            **tls)

    def socket(self, credentials: Credentials, seconds: float) -> Any:
        """Return a connected socket. Also raises the errors of urllib3, TLS and the network."""
        from urllib3.connection import HTTPConnection, HTTPSConnection

        tls, server = self._tls_options(credentials), address_of(self._url)
        if self.proxy and self.proxy.scheme.startswith("socks"):
            plain = _socks_socket(self.proxy, server, seconds)
            return tls["ssl_context"].wrap_socket(plain) if tls else plain
        kind: Any = HTTPSConnection if tls else HTTPConnection
        if self.proxy:
            pool = self._pool(tls)
            connection = kind(*address_of(self.proxy), timeout=seconds, proxy=pool.proxy,
                              proxy_config=pool.proxy_config, **tls)
            host = f"[{server[0]}]" if ":" in server[0] else server[0]
            if self._has_old_urllib3:
                connection.set_tunnel(host, server[1], pool.proxy_headers)
                connection.tls_in_tls_required = self.proxy.scheme == "https"
            else:
                connection.set_tunnel(host, server[1], pool.proxy_headers, self.proxy.scheme)
        else:
            connection = kind(*server, timeout=seconds, **tls)
        if tls and self._has_old_urllib3:
            connection.set_cert()
        connection.connect()
        return connection.sock

    def _tls_options(self, credentials: Credentials) -> dict[str, Any]:
        if self._url.scheme != "https":
            return {}
        context = self._trust(self._server_name)
        if credentials.certificate:
            # The module ssl reads a key only from a file.
            with tempfile.NamedTemporaryFile("w", encoding="utf-8", prefix="nodenet-") as file:
                file.write(f"{credentials.certificate}\n{credentials.key}")
                file.flush()
                try:
                    context.load_cert_chain(file.name, password="")
                except ssl.SSLError:
                    raise ClusterFileError("api: the client certificate and its key are not a pair in the PEM format, "
                                           "or the key has a password") from None
        return {"ssl_context": context, "server_hostname": self._server_name}

    def _trust(self, peer: str | None) -> ssl.SSLContext:
        # The default context of Python 3.13 requires extensions that the certificates of many clusters lack.
        context = _Trust(ssl.PROTOCOL_TLS_CLIENT)
        # A certificate has its names without the dot that ends an absolute name.
        context.peer = peer and peer.removesuffix(".")
        # kubectl also trusts an intermediate authority without its root.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        if not self._options.verifies_server:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        elif authorities := self._options.content("ca_cert"):
            try:
                # The comments in a bundle can have any character.
                context.load_verify_locations(cadata=authorities.encode("ascii", "ignore").decode())
            except (ssl.SSLError, ValueError):
                raise ClusterFileError("api: ca_cert or the certificate authority in kubeconfig has no certificate "
                                       "in the PEM format") from None
        else:
            context.load_default_certs()
        return context

    def _proxy_headers(self, proxy: SplitResult) -> dict[str, str]:
        from urllib3 import make_headers

        values = {name: self._options.get(f"proxy_headers_{name}")
                  for name in ("proxy_basic_auth", "basic_auth", "user_agent")}
        if proxy.username:
            values["proxy_basic_auth"] = ":".join(_login(proxy))
        return make_headers(**values)


def _login(proxy: SplitResult) -> tuple[str, str]:
    return unquote(proxy.username or ""), unquote(proxy.password or "")


def _socks_pool(proxy: SplitResult, tls: dict[str, Any]) -> Any:
    with controller_package("PySocks"):
        from urllib3.contrib.socks import SOCKSProxyManager
    # For kubectl, the proxy always resolves the name of the server.
    url = without_credentials(proxy.geturl()).replace("socks5:", "socks5h:", 1)
    return SOCKSProxyManager(url, *_login(proxy), **tls)


def _socks_socket(proxy: SplitResult, server: tuple[str, int], seconds: float) -> Any:
    with controller_package("PySocks"):
        import socks
    (host, port), (name, password) = address_of(proxy), _login(proxy)
    return socks.create_connection(
        server, seconds, proxy_type=socks.SOCKS5 if "5" in proxy.scheme else socks.SOCKS4, proxy_addr=host,
        proxy_port=port, proxy_rdns=proxy.scheme != "socks4", proxy_username=name, proxy_password=password)
