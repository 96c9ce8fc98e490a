# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Notices when another machine stops answering for an address that this node should hold.

A machine that is switched off or cut off sends nothing, so the node asks for the address for as long as it answers.
Questions change no entry of a router. They wait for answers, so they have a thread of their own.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.rtnetlink import read_links
from ..node_state.parts.network import Network
from .neighbour_discovery import LinkAddress, who_answers
from .other_holders import other_holders
from .state import NO_SOURCE

#: Seconds between two questions for an address for which another machine answers.
_ASKING_PAUSE = 2.0


class RivalWatch:
    """It sends nothing while no other machine is known or suspected to answer."""

    def __init__(self, after_silence: Callable[[str], None]) -> None:
        """``after_silence``: is called in the thread, with an address for which no other machine answers any more."""
        self._after_silence, self._changed = after_silence, threading.Condition()
        self._places: Mapping[str, LinkAddress] = {}
        #: By address: the MACs that have answered, and the times of the last and of the next question.
        self._rivals: dict[str, set[str]] = {}
        self._asked: dict[str, float] = {}
        self._due: dict[str, float] = {}
        threading.Thread(target=self._watch, daemon=True, name="rivals").start()

    def keep_to(self, places: Iterable[LinkAddress]) -> None:
        """Replace the addresses that the node holds or waits for."""
        with self._changed:
            # No proxy answers a question without a source.
            self._places = {place.address: place for place in places
                            if ":" in place.address or place.source != NO_SOURCE}
            for by_address in (self._rivals, self._asked, self._due):
                for address in by_address.keys() - self._places.keys():
                    del by_address[address]

    def is_known(self, address: str, mac: str) -> bool:
        """Return whether a machine has answered the last question for an address."""
        return mac in self._rivals.get(address, ())

    def is_answered(self, address: str) -> bool:
        """Return whether another machine answers for an address, so that ``after_silence`` will be called."""
        return address in self._rivals

    def forget(self, address: str) -> None:
        """Note that the other machine has given up an address."""
        with self._changed:
            self._rivals.pop(address, None)

    def suspect(self, address: str, pause: float = _ASKING_PAUSE) -> None:
        """Ask who answers for an address, as soon as the last question is so many seconds ago."""
        with self._changed:
            if address in self._places:
                self._due[address] = min(self._due.get(address, math.inf), self._asked.get(address, -math.inf) + pause)
                self._changed.notify()

    def _watch(self) -> None:
        while True:
            places = self._wait_until_due()
            answers = None
            with suppress(NetfilterError):
                answers = self._ask(places)
            for address in (place.address for place in places):
                if self._has_fallen_silent(address, answers):
                    self._after_silence(address)

    def _wait_until_due(self) -> list[LinkAddress]:
        with self._changed:
            while (seconds := min(self._due.values(), default=math.inf) - time.monotonic()) > 0:
                self._changed.wait(seconds if self._due else None)
            now = time.monotonic()
            due = [address for address, moment in self._due.items() if moment <= now]
            for address in due:
                del self._due[address]
                self._asked[address] = now
            return [self._places[address] for address in due]

    def _ask(self, places: Sequence[LinkAddress]) -> dict[str, set[str]]:
        """Return the other holders of each address. One packet is enough for one that has answered before."""
        answers = who_answers(places, needs_all=False)
        rivals = {address: {*macs} for address, macs in answers.items()
                  if macs and self._rivals.get(address, set()).issuperset(macs)}
        if unknown := [place for place in places if answers[place.address] and place.address not in rivals]:
            network = Network(read_links())
            holders = other_holders(network, [place for place in unknown if place.link in network.links], False)
            rivals.update({address: {*macs} for address, macs in holders.items()})
        return rivals

    def _has_fallen_silent(self, address: str, answers: Mapping[str, set[str]] | None) -> bool:
        """Note the answers for an address. They are None if the node could not ask."""
        with self._changed:
            earlier = self._rivals.get(address, set())
            present = earlier if answers is None else answers.get(address, set())
            if present and address in self._places:
                self._rivals[address] = earlier | present
                self.suspect(address)
            else:
                self._rivals.pop(address, None)
            return bool(earlier and not present)
