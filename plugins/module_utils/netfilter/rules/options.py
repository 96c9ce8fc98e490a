# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Normalise the options of matches and targets: options with the same effect get the same value.

For example, ``-j REJECT`` gets its default ``--reject-with``, and ``--dport http`` becomes ``--dport 80``.
"""

from __future__ import annotations

import functools
import socket
from typing import Callable

from .text import COMMENT_BYTES

#: The name of an option, whether it is negated, and its values.
Option = tuple[str, bool, tuple[str, ...]]

PORT_OPTIONS = {"--dport": "--dport", "--destination-port": "--dport", "--sport": "--sport", "--source-port": "--sport"}
PORT_PROTOCOLS = ("tcp", "udp", "sctp", "dccp", "udplite")
#: Options whose value is a comma-separated list in any order.
_UNORDERED_LISTS = frozenset({"--ctstate", "--ctstatus", "--state", "--dst-type", "--src-type"})
#: Keyed by "is IPv4".
_REJECT_DEFAULT = {True: "icmp-port-unreachable", False: "icmp6-port-unreachable"}
_ALL_ONES = {True: "255.255.255.255", False: "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff"}
#: The kernel stores a probability as an integer with 31 bits.
_PROBABILITY_ONE = 1 << 31


def normalise_match(name: str, options: list[Option], ipv4: bool) -> frozenset[Option]:
    """Normalise the options of one match. Raises ``ValueError``."""
    if name in PORT_PROTOCOLS:
        options = [_port(option, name) for option in options]
        # All ports: the same as no option.
        options = [option for option in options if option[1] or option[2] != ("0:65535",)
                   or option[0] not in ("--dport", "--sport")]
    elif name in ("mark", "connmark"):
        options = [(option, negated, (_mark_match(values),)) for option, negated, values in options]
    elif name == "comment":
        options = [(option, negated, tuple(_clip(value) for value in values)) for option, negated, values in options]
    elif name == "recent":
        options = _recent(options, ipv4)
    elif name == "statistic":
        options = [_statistic(option) for option in options]
    return frozenset(_sort_list(option) for option in options)


def normalise_target(name: str, options: list[Option], ipv4: bool) -> frozenset[Option]:
    """Normalise the options of a target. Raises ``ValueError``."""
    normalise = _TARGETS.get(name)
    return frozenset(normalise(options, ipv4) if normalise else options)


def _sort_list(option: Option) -> Option:
    name, negated, values = option
    if name in _UNORDERED_LISTS and values:
        return name, negated, (",".join(sorted(set(values[0].upper().split(",")))),)
    return option


def _port(option: Option, protocol: str) -> Option:
    name, negated, values = option
    if name == "--syn":
        return "--tcp-flags", negated, ("ACK,FIN,RST,SYN", "SYN")
    if name == "--tcp-flags":
        return name, negated, tuple(",".join(sorted(value.split(","))) for value in values)
    if name not in PORT_OPTIONS or not values:
        return option
    low, colon, high = values[0].partition(":")
    first = _port_number(low or "0", protocol)
    last = _port_number(high or "65535", protocol) if colon else first
    return PORT_OPTIONS[name], negated, (first if first == last else f"{first}:{last}",)


@functools.lru_cache(maxsize=1024)
def _port_number(text: str, protocol: str) -> str:
    if text.isdigit():
        return str(int(text))
    try:
        return str(socket.getservbyname(text, protocol))
    except OSError:
        return text


def _clip(comment: str) -> str:
    return comment.encode("utf-8", "surrogateescape")[:COMMENT_BYTES].decode("utf-8", "surrogateescape")


def _mark_and_mask(values: tuple[str, ...]) -> tuple[int, int]:
    mark, _slash, mask = (values[0] if values else "0").partition("/")
    return int(mark, 0), int(mask, 0) if mask else 0xFFFFFFFF


def _mark_match(values: tuple[str, ...]) -> str:
    mark, mask = _mark_and_mask(values)
    return f"{mark:#x}/{mask:#x}"


def _recent(options: list[Option], ipv4: bool) -> list[Option]:
    names = {option[0] for option in options}
    defaults: dict[str, tuple[str, ...]] = {"--name": ("DEFAULT",), "--mask": (_ALL_ONES[ipv4],)}
    if "--rdest" not in names:
        defaults["--rsource"] = ()
    return options + [(name, False, values) for name, values in defaults.items() if name not in names]


def _statistic(option: Option) -> Option:
    name, negated, values = option
    if name != "--probability" or not values:
        return option
    probability = float(values[0])
    if not 0 <= probability <= 1:
        raise ValueError(f"{values[0]} is not a probability")
    return name, negated, (str(int(probability * _PROBABILITY_ONE + 0.5)),)


def _mark_target(options: list[Option], _ipv4: bool) -> list[Option]:
    """Write all options that change a mark as ``--set-xmark``."""
    result: list[Option] = []
    for name, negated, values in options:
        mark, mask = _mark_and_mask(values)
        xmark = {"--set-xmark": (mark, mask), "--set-mark": (mark, mark | mask), "--or-mark": (mark, mark),
                 "--and-mark": (0, ~mark & 0xFFFFFFFF), "--xor-mark": (mark, 0)}.get(name)
        result.append(("--set-xmark", negated, (f"{xmark[0]:#x}/{xmark[1]:#x}",)) if xmark else (name, negated, values))
    return result


def _reject_target(options: list[Option], ipv4: bool) -> list[Option]:
    default = _REJECT_DEFAULT[ipv4]
    if not options:
        return [("--reject-with", False, (default,))]
    return [(name, negated, tuple(default if value == "port-unreach" else value for value in values))
            for name, negated, values in options]


def _log_target(options: list[Option], _ipv4: bool) -> list[Option]:
    """Drop the default log level."""
    return [option for option in options if option[0] != "--log-level" or option[2] not in (("4",), ("warning",))]


_TARGETS: dict[str, Callable[[list[Option], bool], list[Option]]] = {
    "MARK": _mark_target, "REJECT": _reject_target, "LOG": _log_target,
}
