# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chooses the proxy for an API server as kubectl does. Each Python library has other rules for that."""

from __future__ import annotations

import os
from contextlib import suppress
from ipaddress import ip_address, ip_network
from urllib.parse import SplitResult, urlsplit

from ....module_utils.cluster.api_client import is_url
from ....module_utils.cluster.file import ClusterFileError
from .api_options import ApiOptions

_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080, "socks4": 1080, "socks4a": 1080}


def proxy_of(options: ApiOptions) -> SplitResult | None:
    """Return the proxy of all connections to the server, if they have one. Raises ``ClusterFileError``."""
    server, exceptions = urlsplit(options.server), options.get("no_proxy") or ""
    if options.get("proxy"):
        url, source = options.get("proxy"), "api.proxy"
        exceptions = exceptions or _variable("NO_PROXY")
    elif options.context.cluster.get("proxy-url"):
        url, source = options.context.cluster["proxy-url"], f"kubeconfig {options.context.title}: proxy-url"
    else:
        source = f"{server.scheme.upper()}_PROXY"
        url = _variable(source)
        exceptions = f"{exceptions or _variable('NO_PROXY')},localhost,127.0.0.0/8,::1"
    if not url or any(_covers(entry.strip().lower(), server) for entry in exceptions.split(",")):
        return None
    url = str(url) if "://" in str(url) else f"http://{url}"
    if not is_url(url, tuple(_PORTS)):
        raise ClusterFileError(f"{source} is not the URL of a proxy, such as http://192.0.2.1:3128 or socks5://...")
    return urlsplit(url)


def address_of(url: SplitResult) -> tuple[str, int]:
    """Return host and port of a server or proxy."""
    return url.hostname or "", url.port or _PORTS[url.scheme]


def _variable(name: str) -> str:
    return os.environ.get(name) or os.environ.get(name.lower()) or ""


def _covers(entry: str, server: SplitResult) -> bool:
    """Return whether an entry of NO_PROXY applies: ``*``, a network, or an address or domain with an optional port."""
    host, port = address_of(server)
    if entry == "*":
        return True
    if entry.count(":") == 1 or entry.startswith("["):
        entry = entry.removesuffix(f":{port}").strip("[]")
    with suppress(ValueError):
        return ip_address(host) in ip_network(entry, strict=False)
    if entry.startswith((".", "*.")):
        return host.endswith(entry.removeprefix("*"))
    return bool(entry) and f".{host}".endswith(f".{entry}")
