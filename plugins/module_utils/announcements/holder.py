# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the neighbours informed about the addresses that the node announces.

A router keeps the MAC that it has heard last. So the node repeats its claims for some seconds after each change, after
each run, and after a claim of another machine. It also begins to answer as soon as a link returns.

If two machines hold an address for a while, the one that keeps it has the last word:

- A node that gives up an address asks for the claims of the other one.
- After a claim or a question of another machine, ``rivals.py`` finds out whether a second machine answers, and when it
  stops. Until then, the node replies only to a few of its claims, so that two nodes do not keep each other busy.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Mapping, Sequence

from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.rtnetlink import link_condition
from ..netfilter.model import FAMILIES
from ..netfilter.nftables.own_table import announced_in, part_of
from ..node_state.from_kernel import KernelState
from ..node_state.state import NodeState
from .giving_way import GivingWay
from .neighbour_discovery import LinkAddress, NeighbourListener, Remark
from .noted_addresses import noted_addresses
from .plan import AnnouncementPlan, repeat_announcements
from .proxy_entries import Announcement
from .rivals import RivalWatch
from .state import ANNOUNCEMENTS, NO_SOURCE

#: Seconds: for how long claims are repeated, the pause between them, and that between two while nothing happens.
_REPEATING_TIME, _REPEATING_PAUSE, _IDLE_PAUSE = 5.0, 1.0, 60.0
#: The pause before the next attempt to answer for a missing address is this part of the time since the last change.
_RETRY_PART, _SHORTEST_RETRY, _LONGEST_RETRY = 0.25, 0.2, 30.0
#: Seconds between two replies to a known second holder, and between two searches for one after mere questions.
_RIVAL_PAUSE = 10.0
#: The rules of a new pod come first.
_LOOK_DELAY = 0.05


class AddressHolder:
    """A loop calls :meth:`step` at least once a second, and whenever that is due."""

    def __init__(self, modules: Sequence[str], changed: threading.Condition, log: Callable[[str], None],
                 time_of_last_run: Callable[[], int],
                 unless_locked: Callable[[str, Callable[[NodeState, str], None]], None]) -> None:
        """``modules``: those that can announce addresses. ``changed``: wakes the loop.

        ``unless_locked`` takes the lock of a module, and calls a function with the node's state and that module. It
        does nothing while another program holds the lock.
        """
        self._modules, self._changed, self._log = modules, changed, log
        self._time_of_last_run, self._unless_locked = time_of_last_run, unless_locked
        #: MAC, carrier and its changes, for the link of each address for which the node answers.
        self._held: Mapping[str, tuple[str, bool, int]] = {}
        #: The addresses for which it should answer, and does not.
        self._missing: set[str] = set()
        #: Those of them for which another machine answers.
        self._left_to_others: list[LinkAddress] = []
        self._listener: NeighbourListener | None = None
        self._rivals: RivalWatch | None = None
        self._last_run, self._last_reply = -1, -math.inf
        self._next_look = self._last_attempt = self._last_change = self._last_claim = self._repeats_until = -math.inf

    def start(self) -> None:
        """Do nothing. A node that announces no address listens to none."""

    def stop(self) -> None:
        """Do nothing."""

    def look_soon(self) -> None:
        """Note that a link or the rules may have changed."""
        self._next_look = min(self._next_look, time.monotonic() + _LOOK_DELAY)

    def seconds_until_due(self) -> float:
        """Return the time until the next look or claim."""
        return min(self._next_look, self._next_claim()) - time.monotonic()

    def step(self) -> None:
        """Look at the announcements, and repeat the claims, if that is due."""
        now, last_run = time.monotonic(), self._last_run
        self._last_run = self._time_of_last_run()
        if self._last_run != last_run:
            # Another node may have claimed an address in the same run, which was then rolled back.
            self._next_look = self._last_change = now
            self._repeats_until = now + _REPEATING_TIME
        if self.seconds_until_due() > 0:
            return
        try:
            if self._next_look <= now:
                self._look(now)
            if self._next_claim() <= now:
                self._last_claim = now
                repeat_announcements()
        except NetfilterError as error:
            self._next_look = now + _LONGEST_RETRY
            self._log(f"announcements: {error}")

    def _next_claim(self) -> float:
        if not self._held:
            return math.inf
        soon = self._last_claim + _REPEATING_PAUSE
        return soon if soon < self._repeats_until else self._last_claim + _IDLE_PAUSE

    def _look(self, now: float) -> None:
        announcements = [entry for entry in KernelState().read(ANNOUNCEMENTS) if entry.is_complete]
        links = {name: link_condition(name) for name in {announcement.link for announcement in announcements}}
        held = {announcement.address: links[announcement.link] for announcement in announcements}
        missing = {address for module in self._modules for address in noted_addresses(module)}
        missing = missing.union(self._held) - {*held}
        if held.items() - self._held.items():
            self._repeats_until = now + _REPEATING_TIME
        if held != self._held or missing - self._missing:
            self._last_change = now
        self._held, self._missing, self._next_look = held, missing, math.inf
        if missing:
            # An attempt sends a dozen broadcasts. While another machine answers, one question at a time is enough.
            is_watched = self._rivals is not None and all(map(self._rivals.is_answered, missing))
            if not is_watched and now >= self._last_attempt + _SHORTEST_RETRY:
                self._last_attempt = now
                self._answer_again()
            self._next_look = now + min(max((now - self._last_change) * _RETRY_PART, _SHORTEST_RETRY), _LONGEST_RETRY)
        self._watch_neighbours(announcements)

    def _watch_neighbours(self, announcements: Sequence[Announcement]) -> None:
        if not (self._held or self._missing or self._rivals):
            return
        held = [LinkAddress(address, link, self._held[address][0], source or NO_SOURCE)
                for address, link, _is_complete, source in announcements]
        taken = [place for place in self._left_to_others if place.address in self._missing]
        self._rivals = self._rivals or RivalWatch(self._take_over)
        self._rivals.keep_to([*held, *taken])
        for place in taken:
            self._rivals.suspect(place.address)
        try:
            if self._listener is None:
                self._listener = NeighbourListener()
                threading.Thread(target=self._listen, args=(self._listener, self._rivals), daemon=True,
                                 name="claims").start()
            self._listener.listen_for(self._missing.union(self._held))
        except OSError as error:
            self._log(f"the claims of other machines cannot be heard: {error}")

    def _answer_again(self) -> None:
        """Announce what the rules have, unless another machine holds it. Healing logs why it cannot be announced."""
        self._left_to_others = []
        for module in self._modules:
            self._unless_locked(module, self._answer_for_module)

    def _answer_for_module(self, node: NodeState, module: str) -> None:
        addresses = [address for family in node.families()
                     for address in announced_in(part_of(node.own_table(family), module))]
        plan = AnnouncementPlan(node, addresses, FAMILIES, lambda _warning: None, GivingWay.AFTER_RULES,
                                may_end=lambda _address: False)
        plan.announce([])
        self._left_to_others += plan.left_to_others
        for place in plan.beginning:
            self._last_change = time.monotonic()
            self._log(f"{place.address} is announced on {place.link} again")

    def _listen(self, listener: NeighbourListener, rivals: RivalWatch) -> None:
        while True:
            for remark, address, mac in listener.wait():
                link = self._held.get(address)
                if remark == Remark.REQUEST_FOR_CLAIM:
                    if address in self._missing:
                        rivals.forget(address)
                    self._take_over(address)
                elif link and remark == Remark.QUESTION:
                    rivals.suspect(address, _RIVAL_PAUSE)
                elif link and link[0] != mac:
                    self._reply(rivals.is_known(address, mac))
                    rivals.suspect(address)

    def _reply(self, is_to_known_rival: bool) -> None:
        now = time.monotonic()
        if not is_to_known_rival:
            self._claim_for(_REPEATING_TIME)
        elif now > self._last_reply + _RIVAL_PAUSE:
            self._last_reply = now
            self._claim_for(0)

    def _take_over(self, address: str) -> None:
        """Act on the news that another machine no longer answers for an address."""
        if address in self._held:
            self._claim_for(_REPEATING_TIME)
        elif address in self._missing:
            with self._changed:
                self._last_change = time.monotonic()
                self.look_soon()
                self._changed.notify_all()

    def _claim_for(self, seconds: float) -> None:
        """Send claims for so long. With 0, send one, unless one has just been sent."""
        with self._changed:
            self._repeats_until = max(self._repeats_until, time.monotonic() + seconds)
            self._changed.notify_all()
