# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The links, routes and routing rules of the node, with the sysctls that concern all links."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...netfilter.kernel import shared_reads
from ...netfilter.kernel.routes import LINK_SYSCTLS, LOCAL_TABLE, OWN_PROTOCOL, Link, Route
from ...netfilter.kernel.rtnetlink import read_network
from ..part import Part
from .sysctls import read_sysctl

SYSCTLS = (
    *(f"net.ipv4.conf.all.{name}" for name in LINK_SYSCTLS), "net.ipv6.conf.all.forwarding",
    "net.bridge.bridge-nf-call-iptables", "net.bridge.bridge-nf-call-ip6tables",
    "net.netfilter.nf_conntrack_count", "net.netfilter.nf_conntrack_max", "net.ipv4.conf.all.proxy_arp")


class Network(NamedTuple):
    """What decides where the node sends a packet."""

    #: By name.
    links: Mapping[str, Link] = {}
    #: By family. A family with more than ``MOST_ROUTES`` routes is missing, and so is one that was not saved.
    routes: Mapping[str, Sequence[Route]] = {}
    #: By family, with the keywords of ``ip rule``.
    rules: Mapping[str, Sequence[Mapping[str, Any]]] = {}
    #: By names such as ``net.ipv6.conf.all.forwarding``; empty if the kernel lacks one.
    sysctls: Mapping[str, str] = {}
    #: By family: what saved files lack.
    notes: Mapping[str, str] = {}


def _read() -> dict[str, Any]:
    return {**read_network(), "sysctls": {name: read_sysctl(name.replace(".", "/")) for name in SYSCTLS}}


def _from_json(network: Mapping[str, Any]) -> Network:
    if not network:
        return Network()
    return Network({name: _link(Link(*row)) for name, row in network["links"].items()},
                   {family: _routes(rows) for family, rows in network["routes"].items()},
                   network["rules"], network["sysctls"], network.get("notes", {}))


def _link(link: Link) -> Link:
    return link._replace(calls_netfilter=tuple(link.calls_netfilter), others=tuple(link.others))


def _routes(rows: Sequence[Sequence[Any]]) -> list[Route]:
    """Leave out the routes of announcements. Their packets are translated or dropped, so none follows them."""
    routes = (_route(Route(*row)) for row in rows)
    return [route for route in routes if route.protocol != OWN_PROTOCOL or route.table != LOCAL_TABLE]


def _route(route: Route) -> Route:
    return route._replace(interfaces=tuple(route.interfaces), others=tuple(route.others),
                          multipath=tuple((gateway, name) for gateway, name in route.multipath))


NETWORK = Part("network", "routes and sysctls", read=lambda _node: shared_reads.seen("network", _read),
               from_json=_from_json, unknown={})
