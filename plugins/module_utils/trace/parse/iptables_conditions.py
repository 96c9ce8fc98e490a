# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The conditions of an iptables rule."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from ...netfilter.rules.meaning import Match, Meaning
from ...netfilter.rules.options import Option
from ..model import packets as field
from ..model.conditions import in_original, in_reply, in_state, of_connection, with_history, with_tcp_flags
from ..model.host import Host
from ..model.packets import STATES, TCP_FLAGS, Branch
from ..model.ranges import interface_names, single, union
from ..model.rules import DNAT, SNAT, Condition
from ..model.splits import Split, always, assume, in_any, in_field, negate, never
from ..model.values import network_ranges, port_range, protocol_number
from .iptables_matches import DEPENDENT_OPTIONS, SINGLE_OPTIONS, option_text

_FLAGS = {**TCP_FLAGS, "ALL": 0x3F, "NONE": 0}
_TUPLE = {"dst": field.DESTINATION, "dstport": field.DESTINATION_PORT, "src": field.SOURCE,
          "srcport": field.SOURCE_PORT}
_HEAD = {"-s": field.SOURCE, "-d": field.DESTINATION, "-p": field.PROTOCOL, "-i": field.IN_INTERFACE,
         "-o": field.OUT_INTERFACE}
_PORTS = {"--sport": field.SOURCE_PORT, "--dport": field.DESTINATION_PORT, "--sports": field.SOURCE_PORT,
          "--dports": field.DESTINATION_PORT}


def conditions_of(rule: Meaning, host: Host) -> Iterator[Condition]:
    """Yield the conditions of a rule."""
    for option in sorted(rule.head, key=lambda one: "dspio".find(one[0][1])):
        yield _condition(option, _head(option))
    for match in rule.matches:
        if match.name != "comment":
            yield from _of_match(match, host)


def _of_match(match: Match, host: Host) -> Iterator[Condition]:
    options = sorted(match.options)
    whole, build = DEPENDENT_OPTIONS.get(match.name), _MATCHES.get(match.name)
    if whole:
        text = " ".join(["-m", match.name, *map(option_text, options)])
        yield Condition("random choice" if match.name == "statistic" else text, whole(options, host))
    elif build is None and len(options) != 1:
        text = " ".join(["-m", match.name, *map(option_text, options)])
        yield Condition(text, assume(text))
    else:
        for option in options:
            split = build(option, host) if build else None
            if split is not always or option[1]:
                condition = _condition(option, split, match.name)
                yield _of_connection(condition, options) if match.name in ("conntrack", "connmark") else condition


def _condition(option: Option, split: Split | None, match: str = "") -> Condition:
    name, negated, values = option
    text = option_text(option)
    if split is None:
        text, split = f"-m {match} {text}", assume(" ".join(["-m", match, name, *values]))
    return Condition(text, negate(split) if negated else split)


# --- addresses, interfaces and the protocol ---

def _head(option: Option) -> Split | None:
    name, _negated, values = option
    if name == "-f":
        # Fragments are put together before the first rule.
        return never
    if name in ("-s", "-d"):
        return in_field(_HEAD[name], network_ranges(values[0]))
    if name == "-p":
        return in_field(field.PROTOCOL, single(protocol_number(values[0])))
    return in_field(_HEAD[name], interface_names(values[0]))


# --- matches; each function returns None for an option that it cannot evaluate ---

def _ports(option: Option, _host: Host) -> Split | None:
    name, _negated, values = option
    if name == "--tcp-flags":
        return _tcp_flags(option)
    ports = union(map(port_range, values[0].split(","))) if values else ()
    if name == "--ports":
        return in_any(f"--ports {values[0]}", [{field.SOURCE_PORT: ports}, {field.DESTINATION_PORT: ports}])
    return in_field(_PORTS[name], ports) if name in _PORTS else None


def _tcp_flags(option: Option) -> Split:
    mask, expected = (sum(_FLAGS[name] for name in value.split(",")) for value in option[2])
    return with_tcp_flags(lambda flags: flags & mask == expected, " ".join(["-m tcp --tcp-flags", *option[2]]))


def _icmp(option: Option, _host: Host) -> Split | None:
    kind, slash, code = option[2][0].partition("/")
    if kind in ("any", "255"):
        return always
    if not kind.isdigit() or (slash and not code.isdigit()):
        return None
    first = int(kind) * 256 + int(code or 0)
    return in_field(field.ICMP_TYPE, (first, first + (1 if slash else 256)))


def _state(option: Option, _host: Host) -> Split | None:
    name, _negated, values = option
    if name.startswith(("--ctorig", "--ctrepl")):
        numbers = (port_range if name.endswith("port") else network_ranges)(values[0])
        return (in_original if "orig" in name else in_reply)(_TUPLE[name[len("--ctorig"):]], numbers)
    if name == "--ctdir":
        return with_history(lambda branch: branch.is_reply == (values[0] == "REPLY"))
    if name == "--ctproto":
        return in_field(field.PROTOCOL, single(protocol_number(values[0])))
    if name not in ("--ctstate", "--state"):
        return None
    names = values[0].split(",")
    states = union(single(STATES[one]) for one in names if one in STATES)

    translations = [one for one in (DNAT, SNAT) if one.upper() in names]
    return in_state(states, translations, "-m conntrack --ctstate " + ",".join(translations).upper())


def _of_connection(condition: Condition, options: Sequence[Option]) -> Condition:
    """Return a condition on the connection.

    For packets without a connection, the kernel evaluates only the state. Without this option, they do not match.
    """
    if condition.text.lstrip("! ").startswith("--ctstate"):
        return condition
    has_state = any(option[0] == "--ctstate" for option in options)
    return Condition(condition.text, of_connection(condition.split, condition.text, has_state))


def _mark(option: Option, _host: Host) -> Split | None:
    return _if_mark(option[2][0], lambda branch: branch.mark)


def _connection_mark(option: Option, _host: Host) -> Split | None:
    return _if_mark(option[2][0], lambda branch: branch.connection_mark)


def _if_mark(text: str, mark_of: Callable[[Branch], int]) -> Split:
    value, mask = (int(part, 0) for part in text.split("/"))
    return with_history(lambda branch: mark_of(branch) & mask == value)


_MATCHES: Mapping[str, Callable[[Option, Host], Split | None]] = {
    **dict.fromkeys(("tcp", "udp", "sctp", "dccp", "udplite", "multiport"), _ports),
    **dict.fromkeys(("icmp", "icmp6"), _icmp), **dict.fromkeys(("conntrack", "state"), _state),
    "mark": _mark, "connmark": _connection_mark, **SINGLE_OPTIONS,
}
