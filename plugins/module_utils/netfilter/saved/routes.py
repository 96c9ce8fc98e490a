# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts saved routes, next hops and routing rules to what ``rtnetlink.py`` returns."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...files.content import IncompleteOutput
from ..kernel.routes import (
    LOCAL_TABLE,
    MAIN_TABLE,
    ROUTE_TYPES,
    RULE_ACTIONS,
    NextHop,
    Route,
    named_table,
    with_next_hops,
)
from ..model import IPV4, IPV6
from .ip_json import Entry

_TABLES = {"local": LOCAL_TABLE, "main": MAIN_TABLE, "default": 253, "unspec": 0}
_ORIGINS = {"redirect": 1, "kernel": 2, "boot": 3, "static": 4, "ra": 9, "zebra": 11, "bird": 12, "dhcp": 16,
            "keepalived": 18, "babel": 42, "bgp": 186, "isis": 187, "ospf": 188, "rip": 189, "eigrp": 192}
_IP_PROTOCOLS = {"icmp": 1, "ipencap": 4, "tcp": 6, "udp": 17, "gre": 47, "esp": 50, "ipv6-icmp": 58, "sctp": 132}
_KNOWN_OF_ROUTE = {"type", "dst", "from", "tos", "gateway", "via", "dev", "table", "protocol", "scope", "prefsrc",
                   "metric", "metrics", "flags", "nexthops", "weight", "nhid", "nh_info", "flow", "pref", "expires",
                   "error", "users", "used", "age", "id", "group", "blackhole", "resilient_args"}
_KNOWN_OF_RULE = {"priority", "not", "src", "srclen", "dst", "dstlen", "fwmark", "fwmask", "iif", "oif", "iif_detached",
                  "oif_detached", "ipproto", "sport", "sport_start", "sport_end", "sport_mask", "dport", "dport_start",
                  "dport_end", "dport_mask", "table", "suppress_prefixlen", "goto", "unresolved", "nop", "action",
                  "protocol", "flow_from", "flow_to", "uid_end", "dscp_mask", "flowlabel_mask"}


class SavedRoute(NamedTuple):
    """An entry of ``ip route``."""

    family: str
    route: Route
    #: The object of ``ip nexthop`` that has its next hops, if the entry itself has none.
    hop_ids: Sequence[int] = ()


class HopObject(NamedTuple):
    """An entry of ``ip nexthop``."""

    number: int
    hop: NextHop
    members: Sequence[int]


def saved_route(entry: Entry) -> SavedRoute | None:
    """Convert an entry of ``ip -j route``, unless the kernel does not use it."""
    kind, is_default = _name(entry, "type", ROUTE_TYPES, "unicast"), entry.text("dst", None) == "default"
    _check_not_looked_up(entry)
    if kind not in ROUTE_TYPES.values() or "dead" in entry.words("flags") or "cache" in entry:
        return None
    family = IPV6 if "pref" in entry or ":" in entry.text("dst") + entry.text("gateway") else IPV4
    network = ("::/0" if family == IPV6 else "0.0.0.0/0") if is_default else entry.network("dst")
    # An ``encap`` has a ``tos`` of its own, which is a number.
    tos = entry.text("tos") if isinstance(entry.fields.get("tos"), str) else ""
    origin = entry.text("protocol", "boot")
    route = Route(
        _table(entry, "main"), network, kind, entry.number("metric"), source=entry.address("prefsrc"),
        mtu=max((metrics.number("mtu") for metrics in entry.parts("metrics")), default=0),
        protocol=entry.number("protocol") if origin.isdigit() else _ORIGINS.get(origin, 0),
        selector=f"from {entry.network('from')}" if "from" in entry else f"tos {tos}" if tos else "")
    hops = [_hop(part) for part in (entry, *entry.parts("nexthops")) if "dead" not in part.words("flags")]
    if "nhid" in entry and "dev" not in entry and "nexthops" not in entry and kind == "unicast":
        if "dev" not in entry.part("nh_info"):
            return SavedRoute(family, route, [entry.number("nhid")])
        hops = [_hop(entry.part("nh_info"))]
    return SavedRoute(family, with_next_hops(route, hops))


def _check_not_looked_up(entry: Entry) -> None:
    if "uid" in entry or entry.text("from") == "::":
        raise IncompleteOutput("is the output of ip route get")


def saved_hop_object(entry: Entry) -> HopObject:
    """Convert an entry of ``ip -j nexthop``."""
    return HopObject(entry.number("id", None), _hop(entry), [member.number("id") for member in entry.parts("group")])


def resolved(saved: SavedRoute, objects: Mapping[int, HopObject]) -> Route:
    """Return a route with the next hops of its object."""
    if not saved.hop_ids:
        return saved.route
    numbers = [member for number in saved.hop_ids if number in objects
               for member in objects[number].members or [number]]
    hops = [objects[number].hop for number in numbers] if objects.keys() >= set(numbers) else []
    return with_next_hops(saved.route._replace(others=() if hops else ("nhid",)), hops)


def _hop(entry: Entry) -> NextHop:
    flags = entry.words("flags")
    others = ["encap"] if "encap" in entry else sorted(entry.fields.keys() - _KNOWN_OF_ROUTE)
    return NextHop(entry.address("gateway") or entry.part("via").address("host"), entry.text("dev"), "onlink" in flags,
                   "linkdown" in flags, others)


def saved_rule(entry: Entry) -> dict[str, Any]:
    """Convert an entry of ``ip -j rule``."""
    action = _action(entry)
    rule: dict[str, Any] = {"priority": entry.number("priority", None), "table": _table(entry, "unspec"),
                            "action": action, "not": "not" in entry}
    for name, key in (("from", "src"), ("to", "dst")):
        if entry.text(key, "all") not in ("all", "0"):
            rule[name] = entry.network(key, f"{key}len")
    rule.update({key: entry.text(key) for key in ("iif", "oif") if key in entry})
    if "fwmark" in entry:
        rule["fwmask"] = entry.number("fwmask", 0xFFFFFFFF)
    for name, key in (("goto", "goto"), ("suppress_prefixlength", "suppress_prefixlen")):
        if key in entry:
            rule[name] = entry.number(key)
    if mark := entry.number("fwmark"):
        rule["fwmark"] = mark
    selectors, others = _transport_selectors(entry)
    others += ["uidrange" if key == "uid_start" else key for key in entry.fields.keys() - _KNOWN_OF_RULE]
    return {**rule, **selectors, "others": sorted(others)}


def _action(entry: Entry) -> str:
    for action in ("goto", "nop"):
        if action in entry:
            return action
    action = _name(entry, "action", RULE_ACTIONS, "lookup")
    if action not in RULE_ACTIONS.values():
        raise entry.invalid("action", "an action of a routing rule")
    return action


def _transport_selectors(entry: Entry) -> tuple[dict[str, Any], list[str]]:
    """Return the protocol and the ports of a routing rule, and the names of those that cannot be evaluated."""
    selectors: dict[str, Any] = {}
    others = []
    protocol = entry.text("ipproto").removeprefix("ipproto-")
    if protocol in _IP_PROTOCOLS:
        selectors["ipproto"] = _IP_PROTOCOLS[protocol]
    elif protocol.isdecimal() and len(protocol) < 4:
        selectors["ipproto"] = int(protocol)
    elif protocol:
        others.append("ipproto")
    for name in ("sport", "dport"):
        if entry.number(f"{name}_mask", 0xFFFF) != 0xFFFF:
            others.append(f"{name}_mask")
        elif name in entry:
            selectors[name] = [entry.number(name, None, 0xFFFF)] * 2
        elif f"{name}_start" in entry:
            selectors[name] = [entry.number(f"{name}_{end}", None, 0xFFFF) for end in ("start", "end")]
    return selectors, others


def _name(entry: Entry, key: str, names: Mapping[int, str], default: str) -> str:
    """Return a name, for which ``ip -N`` prints a number."""
    text = entry.text(key, default)
    return names.get(entry.number(key), text) if text.isdigit() else text


def _table(entry: Entry, default: str) -> int:
    if isinstance(entry.fields.get("table"), int) or (name := entry.text("table", default)).isdigit():
        return entry.number("table")
    return table_number(name)


def table_number(name: str) -> int:
    """Return the number that stands for a routing table in a command or in its output."""
    if name.isdecimal():
        return int(name)
    return _TABLES[name] if name in _TABLES else named_table(name)
