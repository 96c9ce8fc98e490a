# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the wishes of a ``Situation`` with real packets, and these with what the collection says."""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from itertools import islice

from ansible_collections.metal.nodenet.plugins.module_utils.felix.effects.records import EntryEffect

from support.networks.cni_inventory import PORTS, Entry
from support.networks.cni_node import Request
from support.networks.cni_site import CniSite
from support.networks.cni_wishes import Situation, Wish

#: Other rules choose a port at random, which can be in the range.
_PORT_SAMPLES = 4
#: Seconds without any packet after which the missing ones count as lost. A busy machine may need the longer times.
_PATIENCE = (0.05, 0.5, 3)
#: Seconds within which the service must have followed a pod or a link.
_SERVICE_TIME = 30


def entry_of(effect: EntryEffect) -> Entry:
    return effect.kind.value, effect.entry, effect.family


def which_are_met(site: CniSite, wishes: Sequence[Wish], seconds: float = _PATIENCE[0]) -> list[bool]:
    samples = [_PORT_SAMPLES if wish.ports == PORTS else 1 for wish in wishes]
    requests = [wish.request for wish, count in zip(wishes, samples, strict=True) for _sample in range(count)]
    deliveries = iter(site.send(requests, seconds))
    return [all(map(wish.is_met, list(islice(deliveries, count)))) for wish, count in zip(wishes, samples, strict=True)]


def check_packets(situation: Situation, wishes: Sequence[Wish], effects: Sequence[EntryEffect] | None = None,
                  waits_for_service: bool = False) -> list[bool]:
    """Check all attainable wishes, the router's neighbours, and that the effects are true. Return what is met."""
    site, deadline = situation.site, time.monotonic() + _SERVICE_TIME
    patience = iter(_PATIENCE)
    seconds: float | None = next(patience)
    while seconds:
        site.forget(situation.withdrawn())
        met = which_are_met(site, wishes, seconds)
        unmet = [wish for wish, is_met in zip(wishes, met, strict=True) if not is_met]
        missed, neighbours = [wish for wish in unmet if wish.is_attainable], _wrong_neighbours(situation)
        untrue = [] if effects is None else _untrue(effects, wishes, unmet, situation.hidden_pools())
        if not (missed or neighbours or untrue):
            neighbours = _unanswered(situation, seconds)
        if not (missed or neighbours or untrue):
            return met
        seconds = _PATIENCE[1] if waits_for_service and time.monotonic() < deadline else next(patience, None)
    deliveries = site.send([wish.request for wish in missed])
    raise AssertionError("\n".join([
        *(f"missed: {wish.request} of {wish.entry} must reach {wish.receiver} from {wish.sources}: {delivery}"
          for wish, delivery in zip(missed, deliveries, strict=True)), *neighbours, *untrue]))


def _wrong_neighbours(situation: Situation) -> list[str]:
    if not situation.used_addresses:
        return []
    macs, known = situation.site.macs(), situation.site.known_macs()
    expected = {address: macs[link] for address, link in situation.announced().items()}
    return [f"the router has {known.get(address)} for {address}, and not {expected.get(address)}"
            for address in sorted(situation.used_addresses) if known.get(address) != expected.get(address)]


def _unanswered(situation: Situation, seconds: float) -> list[str]:
    """Let the router ask again. Its old entries could hide that the node no longer answers."""
    addresses = list(situation.announced())
    if not addresses:
        return []
    situation.site.forget(addresses)
    situation.site.send([Request("router", address) for address in addresses], seconds)
    return _wrong_neighbours(situation)


def _untrue(effects: Sequence[EntryEffect], wishes: Sequence[Wish], unmet: Sequence[Wish],
            hidden_pools: Collection[Entry]) -> list[str]:
    """Packets say nothing about an entry that decides about none of them, and can only refute a hidden pool."""
    failing = {wish.entry: wish for wish in unmet}
    seen = {wish.entry: "without_effect" if wish.entry in failing else "in_effect" for wish in wishes if wish.entry}
    # The kernel does not tell the order of such chains, so the warning holds for both.
    seen.update({entry_of(effect): "without_effect" for effect in effects if "has the same priority" in effect.reason})
    said, untrue = {entry_of(effect): effect for effect in effects}, []
    for entry, state in seen.items():
        effect, wish = said.get(entry), failing.get(entry)
        if entry in hidden_pools and not wish:
            continue
        if effect is None or effect.state.value != state:
            untrue.append(f"untrue: {entry} is {state} ({wish and wish.request}), but the review has {effect}")
        elif wish and entry[0] == "egress" and wish.sources[0] not in effect.reason:
            untrue.append(f"untrue: the review does not name {wish.sources[0]}: {effect}")
    return untrue


def check_named(effects: Sequence[EntryEffect], warnings: Sequence[str], unreachable: Sequence[str] = ()) -> None:
    """Check that the warnings name the same entries as the review."""
    subjects = " ".join(warning.partition("without effect")[0] for warning in warnings)
    for effect in effects:
        is_named = effect.title in subjects or effect.entry in unreachable
        if is_named or "more" not in subjects:
            assert is_named == (effect.state == "without_effect"), (effect, warnings)
