# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The matches of a rule (``-m NAME``), except those on protocols and connections."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping, Sequence

from ...netfilter.model import IPV4
from ...netfilter.rules.options import Option
from ..model import packets as field
from ..model.conditions import address_types, in_original, with_packet_type, with_reverse_path
from ..model.host import Host
from ..model.packets import Branch
from ..model.ranges import Ranges, complement, intersect, only_interface, single, union
from ..model.splits import Parts, Split, assume, at_random, decided, in_any, in_field, negate, never, split_all
from ..model.values import address_range, network_ranges, port_range, protocol_number
from .ipsets import set_members

_PROBABILITY_ONE = 1 << 31
_ADDRESS_RANGES = {"--src-range": field.SOURCE, "--dst-range": field.DESTINATION}


def option_text(option: Option) -> str:
    """Return an option as ``iptables-save`` prints it."""
    name, negated, values = option
    return " ".join(["!"] * negated + [name, *values])


def _address_type(options: Sequence[Option], host: Host) -> Split:
    limits = [name for name, _negated, _values in options if name.startswith("--limit-iface")]
    position = field.OUT_INTERFACE if "--limit-iface-out" in limits else field.IN_INTERFACE
    types = [option for option in options if option[0] not in limits]
    assumed = assume(" ".join(["-m addrtype", *map(option_text, options)]))

    def split(branch: Branch) -> Parts:
        local = host.interface_addresses(only_interface(branch.packets[position])) if limits else host.local
        ranges = [None if local is None else _of_types(values[0].split(","), host, local)
                  for _name, _negated, values in types]
        if None in ranges:
            return assumed(branch)
        boxes = {field.SOURCE if name == "--src-type" else field.DESTINATION: complement(found) if negated else found
                 for (name, negated, _values), found in zip(types, ranges) if found is not None}
        return branch.split_any([boxes]) or assumed(branch)

    return split


def _of_types(names: Sequence[str], host: Host, local: Ranges) -> Ranges | None:
    """Return the addresses that have one of the types in IPv4, or all of them in IPv6. None if they are unknown."""
    types = {name.upper(): addresses for name, addresses in address_types(host, local).items()}
    if not types.keys() >= set(names):
        return None
    if host.family == IPV4:
        return union(types[name] for name in names)
    types["UNICAST"] = complement(union([types["MULTICAST"], single(0)]))
    return functools.reduce(intersect, (types[name] for name in names))


def _set(options: Sequence[Option], host: Host) -> Split:
    given = {one[0]: one for one in options}
    _name, negated, (name, directions) = given["--match-set"]
    text = f"--match-set {name} {directions}"
    sets = set_members(host, name, directions.split(","), "--return-nomatch" in given)
    in_set = assume(f"-m set {text}") if sets is None else in_any(text, sets)
    counters = [option_text(one) for one in options if one[0].startswith(("--packets-", "--bytes-"))]

    def split(branch: Branch) -> Parts:
        parts = in_set(branch)
        return assume(" ".join(["-m set", text, *counters]))(branch) if counters and parts[0] else parts

    return negate(split) if negated else split


def _address_range(option: Option, _host: Host) -> Split | None:
    name, _negated, values = option
    return in_field(_ADDRESS_RANGES[name], address_range(values[0]))


def _recent(options: Sequence[Option], _host: Host) -> Split:
    """Look up the sender in a list. The trace is that of a client without earlier connections."""
    values = {name: values for name, _negated, values in options}
    negated = any(option[1] for option in options)
    needed = max(int(values.get("--hitcount", "0")[0]), 1)

    def split(branch: Branch) -> Parts:
        if branch.any_history:
            return branch, branch
        entry = f"{values['--name'][0]} {'server' if ('--rdest' in values) != branch.is_reply else 'client'}"
        matches = "--set" in values or branch.recent.count(entry) >= needed
        if "--set" in values or ("--update" in values and matches):
            branch = branch._replace(recent=(*branch.recent, entry))
        elif "--remove" in values:
            branch = branch._replace(recent=tuple(one for one in branch.recent if one != entry))
        return (branch, None) if matches != negated else (None, branch)

    return split


def _reverse_path(options: Sequence[Option], host: Host) -> Split:
    names = {one[0] for one in options}
    split = with_reverse_path(host, "--loose" not in names, "--validmark" in names, "-m rpfilter")
    return negate(split) if "--invert" in names else split


def _packet_type(option: Option, host: Host) -> Split:
    return with_packet_type(host, option[2][0])


def _bridge_port(option: Option, host: Host) -> Split | None:
    routing = host.routing
    if routing is None:
        return None
    assumed = assume(" ".join(["-m physdev", option[0], *option[2]]))

    def split(branch: Branch) -> Parts:
        if branch.any_history:
            return branch, branch
        if option[0] in ("--physdev-is-bridged", "--physdev-is-out"):
            return decided(branch, branch.is_bridged)
        interface = only_interface(branch.packets.in_interface)
        return (assumed if branch.is_bridged or interface is None or routing.is_bridge(interface) else never)(branch)

    return split


def _statistic(options: Sequence[Option], _host: Host) -> Split:
    """Send a part of the packets on another branch."""
    values = {name: values[0] for name, _negated, values in options if values}
    negated = any(one[1] for one in options)
    if "--probability" in values:
        share = int(values["--probability"]) / _PROBABILITY_ONE
    else:
        share = 1 / int(values.get("--every", 1))
    return at_random(1 - share if negated else share)


def _ipvs(options: Sequence[Option], _host: Host) -> Split:
    """Match packets that IPVS has translated, by their virtual server."""
    known: dict[str, Callable[[str], Split]] = {
        "--vproto": lambda text: in_field(field.PROTOCOL, single(protocol_number(text))),
        "--vaddr": lambda text: in_original(field.DESTINATION, network_ranges(text)),
        "--vport": lambda text: in_original(field.DESTINATION_PORT, port_range(text))}
    unknown = assume(" ".join(["-m ipvs", *map(option_text, options)]))
    is_negated = any(name == "--ipvs" and negated for name, negated, _values in options)
    splits = [known[name](values[0]) if name in known and not negated else unknown
              for name, negated, values in options if name != "--ipvs"]

    def split(branch: Branch) -> Parts:
        if is_negated or not branch.by_ipvs:
            return decided(branch, is_negated != branch.by_ipvs)
        matching, others = split_all(branch, splits)
        return unknown(branch) if len(others) > 1 else (matching, others[0] if others else None)

    return split


#: Matches whose options can be evaluated one by one. The functions return None for an option that they do not know.
SINGLE_OPTIONS: Mapping[str, Callable[[Option, Host], Split | None]] = {
    "iprange": _address_range, "pkttype": _packet_type, "physdev": _bridge_port,
}
#: Matches whose options depend on each other.
DEPENDENT_OPTIONS: Mapping[str, Callable[[Sequence[Option], Host], Split]] = {
    "addrtype": _address_type, "recent": _recent, "statistic": _statistic, "set": _set, "rpfilter": _reverse_path,
    "ipvs": _ipvs,
    # Traced packets have no extension headers.
    **dict.fromkeys(("rt", "frag"), lambda _options, _host: never),
}
