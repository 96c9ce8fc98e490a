# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The targets of iptables rules."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial

from ...netfilter.rules.meaning import Match
from ..model.actions import ALL_BITS, masquerade, redirect, set_zone, translate_destination, translate_source, untrack
from ..model.host import Host
from ..model.packets import Branch
from ..model.rules import (
    ACCEPT,
    CONTINUE,
    DROP,
    GOTO,
    JUMP,
    REJECT,
    RETURN,
    UNKNOWN,
    RuleVerdict,
    Statement,
    ending_with,
)
from ..model.values import address_and_port, number_range

#: Targets that change neither the way of a packet nor anything that conditions depend on.
WITHOUT_EFFECT = frozenset({
    "", "AUDIT", "CHECKSUM", "CLASSIFY", "CONNSECMARK", "DSCP", "ECN", "IDLETIMER", "LED", "LOG",
    "NFLOG", "RATEEST", "SECMARK", "TCPMSS", "TCPOPTSTRIP", "TEE", "TOS", "TRACE", "ULOG"})

#: The value of each option of a target.
_Options = Mapping[str, str]


def statement_of(target: Match, host: Host) -> Statement:
    """Return what a target does. An unknown name gives a jump, which a trace ends at if there is no such chain."""
    name = target.name
    if name in (ACCEPT, DROP, REJECT, RETURN):
        return ending_with(name)
    if name not in _TARGETS:
        return ending_with(GOTO if name.startswith("goto ") else JUMP, name.removeprefix("goto "))
    try:
        return _TARGETS[name]({option: "".join(values[:1]) for option, _negated, values in target.options}, host)
    except (ValueError, LookupError):
        return ending_with(UNKNOWN)


def changes_only_mark(target: Match) -> bool:
    """Return whether a target is a verdict, a jump, or a change of the packet's mark."""
    return target.name == "MARK" or target.name not in _TARGETS


def _new_mark(options: _Options) -> Callable[[int], int]:
    value, _slash, mask = options["--set-xmark"].partition("/")
    bits, kept = int(value, 0), ALL_BITS ^ (int(mask, 0) if mask else ALL_BITS)
    return lambda mark: mark & kept ^ bits


def _mark(options: _Options, _host: Host) -> Statement:
    change = _new_mark(options)
    return lambda branch: [RuleVerdict(CONTINUE, branch._replace(mark=change(branch.mark)))]


def _connection_mark(options: _Options, _host: Host) -> Statement:
    packet_mask, connection_mask = (int(options.get(name, "0xffffffff"), 0) for name in ("--nfmask", "--ctmask"))
    change = None if options.keys() & {"--restore-mark", "--save-mark"} else _new_mark(options)

    def changed(branch: Branch) -> Branch:
        if change is not None:
            return branch._replace(connection_mark=change(branch.connection_mark))
        if "--restore-mark" in options:
            return branch._replace(mark=branch.mark & ~packet_mask ^ branch.connection_mark & connection_mask)
        return branch._replace(connection_mark=branch.connection_mark & ~connection_mask ^ branch.mark & packet_mask)

    return lambda branch: [RuleVerdict(CONTINUE, changed(branch) if branch.is_tracked else branch)]


def _track(options: _Options, _host: Host) -> Statement:
    return untrack if "--notrack" in options else partial(set_zone, zone=int(options.get("--zone", 0)))


def _hop_limit(options: _Options, _host: Host) -> Statement:
    """The next router discards a packet with a hop limit of 1, and a trace does not know whether there is one."""
    value = options.get("--ttl-set", options.get("--hl-set"))
    return ending_with(UNKNOWN if value in ("0", "1") else CONTINUE)


def _destination(options: _Options, _host: Host) -> Statement:
    addresses, port = address_and_port(options["--to-destination"])
    return partial(translate_destination, destination=addresses, port=port)


def _source(options: _Options, host: Host) -> Statement:
    random = "--random" in options or "--random-fully" in options
    if "--to-source" not in options:
        return partial(masquerade, host=host, port=number_range(options.get("--to-ports", "")), random=random)
    addresses, port = address_and_port(options["--to-source"])
    return partial(translate_source, text=options["--to-source"], addresses=addresses, port=port, random=random)


_TARGETS: Mapping[str, Callable[[_Options, Host], Statement]] = {
    "MARK": _mark, "CONNMARK": _connection_mark, "CT": _track, "NOTRACK": lambda _options, _host: untrack,
    "DNAT": _destination, "SNAT": _source, "MASQUERADE": _source, "TTL": _hop_limit, "HL": _hop_limit,
    "REDIRECT": lambda options, host: partial(redirect, host=host, port=number_range(options.get("--to-ports", ""))),
    # It adds packets to an ipset, or reads a mark from it.
    "SET": lambda options, _host: ending_with(UNKNOWN if "--map-set" in options else CONTINUE),
}
