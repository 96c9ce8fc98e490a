# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The plan that makes a node answer ARP and neighbour discovery for exactly the desired addresses."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import cached_property, partial
from typing import Any

from ..netfilter.diff_entry import DiffEntry, Section
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.rtnetlink import link_condition, read_links
from ..netfilter.model import FAMILIES, IPV6
from ..netfilter.rules.addresses import family_of
from ..netfilter.undo import Undo
from ..node_state.from_kernel import KernelState
from ..node_state.parts.network import NETWORK, Network
from ..node_state.parts.sysctls import read_sysctl
from ..node_state.state import NodeState
from ..runtime_files import read_runtime_file, write_runtime_file
from .giving_way import GivingWay
from .neighbour_discovery import LinkAddress, ask_for_claims, tell_neighbours
from .noted_addresses import ANNOUNCED
from .other_holders import other_holders
from .proxy_entries import PROXY_NDP, Announcement, add_announcement, delete_announcement
from .state import ANNOUNCEMENTS, NO_SOURCE, place_in_subnet, place_towards

#: A runtime file with the values that sysctls had before the first announcement.
_OLD_SYSCTLS = "announcement-sysctls"
_LABEL = "announcements"


def missing_announcements(addresses: Sequence[str]) -> list[str]:
    """Return a description of each address of a marker that this node does not announce on the right link."""
    plan = AnnouncementPlan(KernelState(), addresses, FAMILIES, lambda _warning: None)
    return [f"announcement of {address}" for address in plan.missing]


def repeat_announcements() -> None:
    """Tell the neighbours about all addresses for which the node answers. Raises ``NetfilterError``."""
    complete = [announcement for announcement in KernelState().read(ANNOUNCEMENTS) if announcement.is_complete]
    links = {name: link_condition(name) for name in {announcement.link for announcement in complete}}
    macs = {name: mac for name, (mac, has_carrier, _changes) in links.items() if has_carrier}
    tell_neighbours([LinkAddress(address, link, macs[link]) for address, link, *_rest in complete if link in macs])


class AnnouncementPlan:
    """What a run changes about announcements. It is empty for a node whose announcements are unknown."""

    def __init__(self, node: NodeState, addresses: Iterable[str], families: Sequence[str],
                 warn: Callable[[str], None] | None, giving_way: GivingWay = GivingWay.NEVER,
                 may_end: Callable[[str], bool] = lambda _address: True) -> None:
        """``addresses``: the desired ones. Announcements of other ``families`` stay, and those without ``may_end``.

        ``warn``: the node agent leaves out an address that it cannot announce now. Without it, that raises
        ``NetfilterError``.
        """
        self._node, self._warn, self._giving_way = node, warn, giving_way
        desired = {address for address in addresses if family_of(address) in families}
        self.addresses = sorted(desired)
        self._current = [announcement for announcement in node.read(ANNOUNCEMENTS) if announcement.family in families
                         and (announcement.address in desired or may_end(announcement.address))]
        places, current = self._places(), set(self._current)
        #: The addresses for which the node begins to answer, or whose route it corrects.
        self.beginning = [place for place in places if _announcement(place) not in current]
        kept = [place for place in places if _announcement(place) in current]
        #: Those for which it should answer, and does not.
        self.missing = sorted(desired - {place.address for place in kept})
        #: Those that it leaves to another machine.
        self.left_to_others: list[LinkAddress] = []
        if giving_way == GivingWay.BEFORE_PLAN:
            self._give_way()
        self._desired = sorted(map(_announcement, (*kept, *self.beginning)))
        staying = _entries(self._desired)
        self._ending = [announcement for announcement in self._current if announcement[:2] not in staying]

    def _places(self) -> list[LinkAddress]:
        if not (self.addresses and self._node.has(ANNOUNCEMENTS) and self._network):
            return []
        return list(filter(None, (self._place(self._network, address) for address in self.addresses)))

    @cached_property
    def _network(self) -> Network | None:
        """None if it is unknown. The node agent reads no routes unless it needs them, because a new pod waits."""
        if self._warn and self._node.is_live and NETWORK.key not in self._node.facts:
            with suppress(NetfilterError):
                network = Network(read_links())
                if all(place_in_subnet(network, address) for address in self.addresses):
                    return network
        return self._node.read(NETWORK) if self._node.has(NETWORK) else None

    def _give_way(self) -> None:
        answered = _entries(announcement for announcement in self._current if announcement.is_complete)
        places = [place for place in self.beginning if (place.address, place.link) not in answered]
        if places and self._network and self._node.is_live:
            taken = self._taken(self._network, places)
            self.beginning = [place for place in self.beginning if place.address not in taken]

    def _place(self, network: Network, address: str) -> LinkAddress | None:
        own_links = [name for name, link in network.links.items()
                     if any(text.partition("/")[0] == address for text in link.addresses)]
        if own_links:
            self._refuse(f"{address} cannot be announced, because the node has this address on {own_links[0]}, where "
                         "its own programs can be reached. Remove the address from that link, or announce from the "
                         "entry")
            return None
        place = place_towards(network, address)
        if place is None:
            self._refuse(f"{address} cannot be announced, because no Ethernet link of the node has a route to it")
        return place

    def _taken(self, network: Network, places: Sequence[LinkAddress]) -> set[str]:
        """Return the addresses for which another machine answers, or may answer."""
        unasked = [place for place in places if network.links[place.link].is_down]
        for place in unasked:
            self._refuse(f"{place.address} is not announced yet, because {place.link} is down")
        try:
            answers = other_holders(network, [place for place in places if place not in unasked],
                                    is_brief=self._giving_way == GivingWay.AFTER_RULES)
        except NetfilterError as error:
            self._refuse(str(error))
            return {place.address for place in places}
        self.left_to_others = [place for place in places if place.address in answers]
        for address, macs in answers.items():
            self._refuse(f"{address} is not announced while {', '.join(macs)} answers for it")
        return {place.address for place in unasked} | set(answers)

    def _refuse(self, reason: str) -> None:
        if self._warn is None:
            raise NetfilterError(reason)
        self._warn(reason)

    def __bool__(self) -> bool:
        return bool(self.beginning or self._ending)

    @property
    def identity(self) -> list[list[str]]:
        """The changes, for the hash of a plan; empty without any. Nodes with other names of links have the same."""
        return [*(["withdraw", announcement.address] for announcement in self._ending),
                *(["announce", place.address] for place in self.beginning)]

    def diff(self) -> list[DiffEntry]:
        """Return the changes as a diff."""
        entries, ending = [], {announcement.address for announcement in self._ending}
        rerouted = {place.address for place in self.beginning} - ending
        for family in FAMILIES:
            before, after = ([_line(announcement, announcement.is_complete and announcement.address not in corrected)
                              for announcement in announcements if announcement.family == family]
                             for announcements, corrected in ((self._current, rerouted), (self._desired, ())))
            if before != after:
                entries.append(DiffEntry(f"{family} {_LABEL}", [Section(_LABEL, before, after)], [_LABEL]))
        return entries

    def markers(self) -> dict[str, Any]:
        """Return the desired addresses, also those that the node does not announce yet."""
        return {ANNOUNCED: self.addresses} if self.addresses else {}

    def withdraw(self, undos: list[Undo]) -> None:
        """Stop answering for the addresses that the node gives up. Raises ``NetfilterError``."""
        if not self._ending:
            return
        undos.append(Undo(_LABEL, self._undo_withdrawal))
        kept = {announcement.address for announcement in {*self._desired} & {*self._current}}
        for announcement in self._ending:
            delete_announcement(announcement, keeps_route=announcement.address in kept)
        _settle_sysctls()

    def announce(self, undos: list[Undo]) -> None:
        """Begin to answer for the new addresses, and tell the neighbours. Raises ``NetfilterError``."""
        # Not in ``withdraw``, because the rules must not wait for it.
        _leave_to_next_holder(self._ending)
        if self._giving_way == GivingWay.AFTER_RULES:
            self._give_way()
        entries = _entries(self._current)
        for place in self.beginning:
            if (place.address, place.link) not in entries:
                undos.append(Undo(_LABEL, partial(_undo_announcement, place)))
            try:
                add_announcement(_announcement(place))
            except NetfilterError as error:
                self._refuse(str(error))
        if not self.beginning:
            return
        _settle_sysctls()
        written = set(KernelState().read(ANNOUNCEMENTS))
        for place in self.beginning:
            if _announcement(place) not in written:
                self._refuse(f"the kernel does not answer for {place.address} on {place.link}. That needs Linux 5.0, "
                             f"and for IPv6 the right to set /proc/sys/{PROXY_NDP}")
        try:
            tell_neighbours([place for place in self.beginning if _announcement(place) in written])
        except NetfilterError as error:
            self._refuse(str(error))

    def _undo_withdrawal(self, _notes: list[str]) -> list[str]:
        for announcement in self._ending:
            add_announcement(announcement)
        _settle_sysctls()
        with suppress(NetfilterError):
            repeat_announcements()
        return [_LABEL]


def _undo_announcement(place: LinkAddress, _notes: list[str]) -> list[str]:
    delete_announcement(_announcement(place))
    _leave_to_next_holder([_announcement(place)])
    _settle_sysctls()
    return [_LABEL]


def _leave_to_next_holder(withdrawn: Iterable[Announcement]) -> None:
    """A router can have this node's MAC from an answer that the other holder of the address has never seen."""
    places = []
    for address, link, *_rest in withdrawn:
        # The link can be gone or down. Healing on the other node then tells the neighbours.
        with suppress(NetfilterError):
            places.append(LinkAddress(address, link, link_condition(link)[0]))
    with suppress(NetfilterError):
        ask_for_claims(places)


def _announcement(place: LinkAddress) -> Announcement:
    has_source = ":" not in place.address and place.source != NO_SOURCE
    return Announcement(place.address, place.link, source=place.source if has_source else "")


def _entries(announcements: Iterable[Announcement]) -> set[tuple[str, str]]:
    return {(announcement.address, announcement.link) for announcement in announcements}


def _line(announcement: Announcement, is_complete: bool) -> str:
    return f"answer for {announcement.address}" + (f" on {announcement.link}" if is_complete else " (incomplete)")


def _settle_sysctls() -> None:
    """Set the sysctls that the node's announcements need, and give all others their old values back.

    Without ``proxy_delay``, the first packet waits for up to 0.8 seconds. A value that somebody else has changed since
    stays. Errors are ignored, because a container may be unable to set any.
    """
    needed = {}
    for announcement in KernelState().read(ANNOUNCEMENTS):
        if announcement.link:
            needed[f"net/{announcement.family}/neigh/{announcement.link}/proxy_delay"] = "0"
        if announcement.family == IPV6:
            needed[PROXY_NDP] = "1"
    old = dict(read_runtime_file(_OLD_SYSCTLS).get("values", {}))
    for path in old.keys() - needed.keys():
        value = old.pop(path)
        if read_sysctl(path) == ("1" if path == PROXY_NDP else "0"):
            _write_sysctl(path, value)
    changes = {path: value for path, wanted in needed.items() if (value := read_sysctl(path)) not in ("", wanted)}
    write_runtime_file(_OLD_SYSCTLS, {"values": {**old, **changes}} if old or changes else {})
    for path in changes:
        _write_sysctl(path, needed[path])


def _write_sysctl(path: str, value: str) -> None:
    with suppress(OSError), open(f"/proc/sys/{path}", "w", encoding="ascii") as file:
        file.write(value)
