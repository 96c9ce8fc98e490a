# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks what a plan changes for connections."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Sequence

from ..netfilter.errors import NetfilterError
from ..netfilter.rules.addresses import family_of
from ..trace.compare.rows import traffic_of
from ..trace.compare.traffic import KnownAddresses, RulesChange, unfinished_of
from ..trace.model.ranges import union
from ..trace.model.values import network_ranges

#: No limit for the number of destinations.
_ALL = sys.maxsize
#: How many changes an error message names.
_MAX_TEXTS = 3


def known_pods(family: str, networks: Iterable[str]) -> KnownAddresses:
    """Return the networks of pods that belong to an address family."""
    return KnownAddresses(union(network_ranges(text) for text in networks
                                if family_of(text.partition("/")[0]) == family))


def check_traffic(changes: Iterable[RulesChange], service_of: Callable[[str], str], refuse: Sequence[str]) -> None:
    """Raise ``NetfilterError`` if the plan has an effect that the option ``refuse`` names, or may have one."""
    traffic = traffic_of(changes, service_of, limit=_ALL)
    found = {effect: traffic["effects"][effect] for effect in refuse if effect in traffic["effects"]}
    if found:
        texts = [one["text"] for one in traffic["changes"] if not found.keys().isdisjoint(one["effects"])]
        counts = ", ".join(f"{effect} {count}" for effect, count in found.items())
        raise NetfilterError(f"refuse: the plan has effects on connections that this option refuses ({counts}), so "
                             f"nothing was written. {'; '.join(texts[:_MAX_TEXTS])}")
    if not traffic["complete"]:
        raise NetfilterError(f"refuse: {unfinished_of(traffic)}, so the plan may have effects that this option "
                             "refuses. Nothing was written. Review the diff, and apply it without refuse.")
