# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out where the controller connects to the API server, and from which address. It opens no connection."""

from __future__ import annotations

import socket
from collections.abc import Container, Mapping
from contextlib import suppress
from threading import Thread
from typing import Any
from urllib.parse import urlsplit

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.netfilter.nftables.own_table import INGRESS_MODULE
from ...common.cluster.cluster_source import source_in
from ...common.run_store import once_per_run
from ...common.variables.settings import Variables
from ..report.containers import CONTAINER_GROUP

#: The time limit for resolving the name of the server.
_LOOKUP_SECONDS = 5
_DEFAULT_PORTS = {"https": 443, "http": 80}


def with_api_route(server: dict[str, Any] | None, modules: Container[str],
                   variables: Variables) -> dict[str, Any] | None:
    """Return the result of ``server_of``, with the key ``api`` if one of the modules can close that way.

    Without an API among the variables, the API server is the one that kubectl would use.
    """
    # The containers of Molecule have the addresses of the nodes, but the controller does not connect to them.
    if server is None or INGRESS_MODULE not in modules or CONTAINER_GROUP in variables.raw["groups"]:
        return server
    api: Mapping[str, Any] = {}
    with suppress(ClusterFileError, ValueError):
        api = source_in(variables, may_guess=True).get("api") or {}
    route = once_per_run(f"route to the API server {api!r}", (), lambda _path: _route(api))
    return {**server, "api": route} if route else server


def _route(api: Mapping[str, Any]) -> dict[str, Any] | None:
    """Return ``port``, and the controller's own address for each of the server's ``addresses``."""
    from ...common.cluster.api_options import ApiOptions

    try:
        options = ApiOptions(api)
        url = urlsplit(options.server)
        port = url.port or _DEFAULT_PORTS[url.scheme]
    except (ClusterFileError, ValueError):
        return None
    if options.get("proxy") or options.context.cluster.get("proxy-url"):
        return None
    addresses: dict[str, str] = {}
    lookup = Thread(target=_add_addresses, args=(addresses, url.hostname, port), daemon=True)
    lookup.start()
    lookup.join(_LOOKUP_SECONDS)
    return {"port": port, "addresses": dict(addresses)} if addresses else None


def _add_addresses(addresses: dict[str, str], name: str, port: int) -> None:
    with suppress(OSError, UnicodeError):
        for family, kind, _protocol, _name, server in socket.getaddrinfo(name, port, type=socket.SOCK_DGRAM):
            # To connect a UDP socket only chooses the route.
            with suppress(OSError), socket.socket(family, kind) as probe:
                probe.connect(server)
                addresses[str(server[0])] = probe.getsockname()[0]
