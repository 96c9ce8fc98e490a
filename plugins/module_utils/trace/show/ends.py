# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes where the connections of a trace end, as text and as data."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from ..compare.classes import Outcome, PacketClass
from ..compare.effects import Effect, result_of
from ..evaluate.connection import Exchange
from ..evaluate.path import End, as_sent
from ..model.describe import describe_addresses, describe_endpoint, describe_interfaces, describe_ports
from ..model.host import Host
from ..model.packets import (
    DESTINATION,
    DESTINATION_PORT,
    ICMP_TYPE,
    IN_INTERFACE,
    OUT_INTERFACE,
    SOURCE,
    SOURCE_PORT,
    Packets,
)
from ..model.ranges import Ranges, contains, only, only_interface, union
from ..model.rules import ACCEPT, UNKNOWN

#: Shares are compared for at most this many kinds of packets.
_MAX_SAMPLES = 200
_FIELD_NAMES = {SOURCE: "the source", DESTINATION: "the destination", SOURCE_PORT: "the source port",
                DESTINATION_PORT: "the port", ICMP_TYPE: "the ICMP type", IN_INTERFACE: "the incoming interface",
                OUT_INTERFACE: "the outgoing interface"}


class Ending(NamedTuple):
    """One way of a trace."""

    exchange: Exchange
    #: The packets as they were sent.
    who: PacketClass
    share: float
    text: str

    @classmethod
    def of(cls, host: Host, exchange: Exchange, sent: Packets, cause: str) -> Ending:
        """Describe an exchange that has begun with some of the packets ``sent``. ``cause``: why it does not work."""
        branch = exchange.request.branch
        packets = sent if branch.request else as_sent(branch, sent).entered
        return cls(exchange, PacketClass(packets, frozenset(branch.assumptions)), branch.share,
                   _text(host, exchange, cause))


def trace_summary(host: Host, endings: Sequence[Ending]) -> list[str]:
    """Return one line for each place where packets arrive. It has a share only if that holds for all packets."""
    groups: dict[str, list[Ending]] = {}
    for one in endings:
        groups.setdefault(one.text, []).append(one)
    if len(groups) == 1:
        return [f"100 %: {endings[0].text}"]
    samples = list(dict.fromkeys([*(group[0].who for group in groups.values()), *(one.who for one in endings)]))
    totals = [share_of(who, endings) for who in samples[:_MAX_SAMPLES]]
    lines = []
    for text, group in groups.items():
        shares = {share_of(who, group) for who in samples[:_MAX_SAMPLES]}
        if len(shares) == 1 and set(totals) == {1} and 0 not in shares:
            lines.append(f"{100 * shares.pop():.0f} %: {text}")
            continue
        found = distinctions(host, group, endings)
        subjects = found or {name: "" for one in group[:1] for name in distinctions(host, [one], endings)}
        details = f" ({', '.join(value.replace(name, 'it') for name, value in found.items())})" if found else ""
        lines.append(f"depends on {' and '.join(subjects) or 'what the kernel selects'}: {text}{details}")
    return lines


def share_of(who: PacketClass, endings: Iterable[Ending]) -> float:
    """Return which part of the connections of the first packet in a class has one of the endings."""
    point, answers = [values[0] for values in who.packets], dict(who.assumptions)
    return round(sum(one.share for one in endings if all(map(contains, one.who.packets, point))
                     and all(answers.get(text, False) == value for text, value in one.who.assumptions)), 4)


def distinctions(host: Host, some: Sequence[Ending], all_of_them: Sequence[Ending]) -> dict[str, str]:
    """Return what distinguishes the packets of some endings: each subject with their value."""
    describe: dict[int, Callable[[Ranges], str]] = {
        SOURCE: lambda values: f"from {describe_addresses(host, values)}",
        DESTINATION: lambda values: f"to {describe_addresses(host, values)}",
        SOURCE_PORT: lambda values: f"source port {describe_ports(values)}",
        DESTINATION_PORT: lambda values: f"port {describe_ports(values)}",
        ICMP_TYPE: lambda values: f"type {values[0] // 256}, among others",
        IN_INTERFACE: lambda values: f"arriving on {describe_interfaces(values)}",
        OUT_INTERFACE: lambda values: f"leaving on {describe_interfaces(values)}",
    }
    found = {}
    for position, text in describe.items():
        values, all_values = (union({one.who.packets[position] for one in group}) for group in (some, all_of_them))
        if values != all_values:
            found[_FIELD_NAMES[position]] = text(values)
    shared, everywhere = (frozenset.intersection(*(one.who.assumptions for one in group))
                          for group in (some, all_of_them))
    for condition, matches in sorted(shared - everywhere):
        if condition.subject:
            found[condition.subject] = f"{'if' if matches else 'unless'} {condition.text}"
        else:
            found[f"`{condition.text}`"] = f"if `{condition.text}` {'matches' if matches else 'does not match'}"
    return found


def _result(end: End) -> Effect:
    first = end.branch.request or end.branch
    return result_of(Outcome(end.verdict, end.branch.packets.destination if first.original else ()))


def _text(host: Host, exchange: Exchange, cause: str) -> str:
    end = exchange.request
    branch, result, route = end.branch, _result(end), end.branch.route
    if end.verdict != ACCEPT:
        return result.value if exchange.deciding_step.table else f"{result}, because {exchange.deciding_step.rule}"
    place = describe_endpoint(host, branch.packets.destination, branch.packets.destination_port)
    if result == Effect.DELIVERED:
        text = f"translated to {place}"
    elif end.is_local or (route and not route.gateway and not route.network.endswith("/0")):
        text = f"delivered to {place}"
    else:
        text = f"not translated, sent on to {place}" + (f" via {route.gateway}" if route and route.gateway else "")
    new_source = (branch.request or branch).new_source
    text += f", masqueraded as {new_source}" if new_source else ", source address kept"
    return text if exchange.works else f"{text}, but {cause}"


def end_data(host: Host, exchange: Exchange) -> dict[str, Any]:
    """Return one of the ``ends`` of the module ``packet_trace``, without its ``cause``."""
    end = exchange.request
    branch, packets, arrives = end.branch, end.branch.packets, end.verdict == ACCEPT
    source, destination = ("" if only(one) is None else host.address_text(one[0])
                           for one in (packets.source, packets.destination))
    return {"result": _result(exchange.last if exchange.last.verdict == UNKNOWN else end), "works": exchange.works,
            "percent": round(100 * branch.share, 1),
            "endpoint": describe_endpoint(host, packets.destination, packets.destination_port) if arrives else "",
            "source": source, "destination": destination, "destination_port": only(packets.destination_port),
            "in_interface": only_interface(packets.in_interface) or "", "local": arrives and end.is_local,
            "out_interface": only_interface(packets.out_interface) or "",
            "gateway": branch.route.gateway if branch.route else "",
            "masqueraded": bool((branch.request or branch).new_source), "mark": branch.mark,
            "assumptions": [{"condition": condition.text, "matches": matches}
                            for condition, matches in branch.assumptions],
            "steps": [step._asdict() for step in branch.all_steps()],
            "reply_steps": [step._asdict() for one in exchange.later[:1] for step in one.branch.all_steps()]}
