# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognise statements that only observe packets: ``counter``, ``log`` and ``meta nftrace set``."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

_QUOTED = r'"[^"]*"'
_LOG_OPTION = rf"prefix {_QUOTED}|(?:level|group|snaplen|queue-threshold) \w+|flags (?:tcp \S+|ip options|\w+)"
#: The first alternative skips comments and names of interfaces.
_OBSERVER = re.compile(rf"({_QUOTED})|(?<! jump)(?<! goto) (?:counter(?: packets \d+ bytes \d+| name {_QUOTED})?"
                       rf"|log(?: (?:{_LOG_OPTION}))*|meta nftrace set [01])(?= |$)")
#: Each statement of nft that decides about a packet, or changes a packet or a set, has one of these words.
_ACTIONS = frozenset((
    "accept", "drop", "reject", "return", "jump", "goto", "queue", "vmap", "set", "reset", "add", "update", "delete",
    "meter", "dnat", "snat", "masquerade", "redirect", "tproxy", "synproxy", "notrack", "dup", "fwd", "flow", "xt",
    "#"))
#: Parts of conditions that may contain such words.
_VALUES = re.compile(rf"{_QUOTED}|ct status (?:!=? )?\S+")


def without_observers(rule: str) -> str:
    """Return a rule without the statements that observe packets; an empty text if it has no other statement."""
    if "counter" not in rule and "log" not in rule and "nftrace" not in rule:
        return rule
    rest = _OBSERVER.sub(r"\1", f" {rule}")[1:]
    if rest != rule and _ACTIONS.isdisjoint(_VALUES.sub("", rest).split()):
        return ""
    return rest


def effective_rules(rules: Iterable[str]) -> Iterator[str]:
    """Yield the rules that do more than observe packets, without the statements that observe them."""
    return filter(None, map(without_observers, rules))
