# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Joins what the nodes have traced for their pools, floating IPs and blocked ranges.

A node judges its own entries. Only all nodes together show four more reasons why a floating IP is without effect: the
pods of another node cannot reach it, another node holds its address, its pod runs on a node without its mapping, or
nobody answers for it in the node's subnet. ``shared_addresses.py`` adds the addresses whose replies go elsewhere.
The work grows with the number of entries and with that of hosts, and not with their product.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from ipaddress import ip_address
from typing import NamedTuple

from ....module_utils.felix.effects.records import EffectKind, EffectState, EntryEffect, PodStop
from ....module_utils.felix.effects.shared_addresses import misplaced_addresses, shared_addresses
from ....module_utils.harms.connections import Change
from ....module_utils.netfilter.rules.addresses import family_of
from ....module_utils.text_enum import TextEnum
from ....module_utils.trace.compare.effects import STOPS
from ....module_utils.trace.compare.kinds import Failure
from ....module_utils.trace.model.ranges import contains, members
from ....module_utils.trace.model.values import network_ranges
from .announcements import answers_of
from .evidence import HostEvidence
from .floating_ips import FleetFloatingIP


class EffectCause(TextEnum):
    """What shows that an entry is without effect, or that its effect is unknown."""

    #: The trace on the node that has it.
    OWN_RULES = "own rules"
    PODS_STOPPED = "pods stopped"
    ADDRESS_HELD = "address held"
    MAPPING_LACKS = "mapping lacks"
    #: Its pod runs on a node whose mappings the run has not read.
    NODE_UNREAD = "node unread"
    UNANSWERED = "unanswered"
    ADDRESS_SHARED = "address shared"
    SUBNET_LACKS = "subnet lacks"


class MissingEffect(NamedTuple):
    """An entry that is not known to be in effect, as one host shows it."""

    #: Its ``reason`` is that of a node's rule. It is empty for the causes that have no rule.
    effect: EntryEffect
    cause: EffectCause
    #: The host with the deciding rule, the address or the mapping.
    host: str
    #: For a mapping: the pod that it names, and the host or Node of that pod.
    pod: str = ""
    pod_host: str = ""


def missing_effects(hosts: Mapping[str, HostEvidence], floating_ips: Sequence[FleetFloatingIP]) -> list[MissingEffect]:
    """Return the entries that are without effect or unknown. All others are in effect."""
    own = [MissingEffect(effect, EffectCause.OWN_RULES, host) for host, evidence in hosts.items()
           for effect in evidence.effects.entries if effect.state != EffectState.IN_EFFECT]
    fleet = _FleetAddresses(hosts, floating_ips, own)
    return [*own, *fleet.stopped_pods(), *fleet.held_addresses(), *fleet.lacking_mappings(), *fleet.unanswered(),
            *fleet.without_replies()]


class _FleetAddresses:
    """The floating IPs of all hosts."""

    def __init__(self, hosts: Mapping[str, HostEvidence], floating_ips: Sequence[FleetFloatingIP],
                 own: Iterable[MissingEffect]) -> None:
        self._hosts = hosts
        self._known = {floating.address: floating for floating in floating_ips}
        self._served = {floating.address: floating for floating in floating_ips if floating.after}
        #: Host and address of the floating IPs that have reached no client before the run, either.
        self._dead = {(missing.host, missing.effect.entry) for missing in own
                      if missing.effect.stops_all_clients and not missing.effect.is_lost}

    @cached_property
    def _unserved(self) -> dict[str, dict[str, Sequence[str]]]:
        """Pod and Node by host, for each address whose named pod runs, but for which no host will have a rule."""
        unserved: dict[str, dict[str, Sequence[str]]] = defaultdict(dict)
        for host, evidence in self._hosts.items():
            elsewhere = evidence.mappings.elsewhere if evidence.mappings else {}
            for address in sorted(elsewhere.keys() - self._served.keys()):
                unserved[address][host] = elsewhere[address]
        return unserved

    @cached_property
    def _by_number(self) -> dict[str, dict[int, str]]:
        """The addresses that pods should reach, by family, in ascending order."""
        by_family: dict[str, dict[int, str]] = defaultdict(dict)
        for number, address in sorted((int(ip_address(text)), text) for text in {*self._served, *self._unserved}):
            by_family[str(family_of(address))][number] = address
        return by_family

    def stopped_pods(self) -> Iterator[MissingEffect]:
        """Yield the floating IPs of other hosts that a rule keeps from the pods of a host."""
        numbers: dict[str, list[int]] = {}
        for host, evidence in self._hosts.items():
            for stop in evidence.effects.stops_after:
                addresses = self._by_number[stop.family]
                if stop.family not in numbers:
                    numbers[stop.family] = list(addresses)
                for number in members(numbers[stop.family], stop.destinations):
                    floating = self._served.get(addresses[number])
                    if not floating or host not in floating.after:
                        is_lost = floating is not None and self._was_reached(floating, host, stop, number)
                        effect = _floating_ip(addresses[number], reason=stop.reason, is_lost=is_lost)
                        yield MissingEffect(effect, EffectCause.PODS_STOPPED, host)

    def _was_reached(self, floating: FleetFloatingIP, host: str, stop: PodStop, number: int) -> bool:
        """Return whether the pods of a host could reach a floating IP with the old rules."""
        if all((holder, floating.address) in self._dead for holder in floating.before):
            return False
        if host in floating.before:
            return not floating.is_released
        return not any(old.family == stop.family and contains(old.destinations, number)
                       for old in self._hosts[host].effects.stops_before)

    def held_addresses(self) -> Iterator[MissingEffect]:
        """Yield the floating IPs that are addresses of a host without their rules."""
        for host, evidence in self._hosts.items():
            for address in evidence.outlook.addresses if evidence.outlook else ():
                if address in self._served and host not in self._served[address].after:
                    yield MissingEffect(_floating_ip(address), EffectCause.ADDRESS_HELD, host)

    def unanswered(self) -> Iterator[MissingEffect]:
        """Yield the floating IPs of a host's subnet for which nobody will answer. A router can have a route for one."""
        for host, answer in answers_of(self._hosts).unanswered():
            floating = self._served.get(answer.address)
            if floating and host in floating.after:
                # A host that asks for its own address has it on a link that does not answer.
                outlook = self._hosts[host].outlook
                is_held = outlook is not None and answer.address in outlook.addresses
                is_routed = answer.is_routed or (floating.is_routed and not is_held)
                state = EffectState.UNKNOWN if is_routed else EffectState.WITHOUT_EFFECT
                reason = f"{answer.silence}. Set announce: true, unless all its clients have a route to the node"
                # Its pod has reached servers outside so far, and would get no replies.
                is_lost = not is_routed and host in floating.with_new_source
                yield MissingEffect(_floating_ip(answer.address, state, reason, is_lost), EffectCause.UNANSWERED, host)

    def without_replies(self) -> Iterator[MissingEffect]:
        """Yield the entries whose address another host has, too, or that a host announces on the wrong link."""
        addresses = {host: evidence.effects.addresses for host, evidence in self._hosts.items()}
        for host, effect in shared_addresses(addresses):
            yield MissingEffect(effect, EffectCause.ADDRESS_SHARED, host)
        for host, effect in misplaced_addresses(addresses):
            floating = self._served.get(effect.entry)
            if floating and floating.left and not floating.is_released:
                effect = effect._replace(is_lost=True)
            yield MissingEffect(effect, EffectCause.SUBNET_LACKS, host)

    def lacking_mappings(self) -> Iterator[MissingEffect]:
        """Yield the floating IPs that get no rule, although their pod runs."""
        by_node = {**{host: host for host in self._hosts},
                   **{evidence.mappings.node: host for host, evidence in self._hosts.items() if evidence.mappings}}
        for address, by_host in self._unserved.items():
            for host, (pod, node) in by_host.items():
                pod_host = by_node.get(node)
                mappings = self._hosts[pod_host].mappings if pod_host else None
                if pod_host is None or mappings is None:
                    effect = _floating_ip(address, EffectState.UNKNOWN)
                    yield MissingEffect(effect, EffectCause.NODE_UNREAD, host, pod, node)
                elif address not in mappings.addresses:
                    is_lost = address in self._known and host in self._known[address].left
                    effect = _floating_ip(address, is_lost=is_lost)
                    yield MissingEffect(effect, EffectCause.MAPPING_LACKS, host, pod, pod_host)


def _floating_ip(address: str, state: EffectState = EffectState.WITHOUT_EFFECT, reason: str = "",
                 is_lost: bool = False) -> EntryEffect:
    return EntryEffect(EffectKind.FLOATING_IP, address, str(family_of(address)), state, reason, is_lost=is_lost)


def is_among(effect: EntryEffect, lost: Iterable[Change]) -> bool:
    """Return whether some lost connections of a host already show that an entry loses its effect there."""
    return any(_shows(change, effect) for change in lost if change.family == effect.family and not change.service)


def _shows(change: Change, effect: EntryEffect) -> bool:
    if effect.kind == EffectKind.POOL:
        return change.failure in (Failure.UNMASQUERADED, Failure.FOREIGN_SOURCE) and (
            not change.entries or effect.entry in change.entries)
    if effect.kind == EffectKind.EGRESS:
        return change.failure == Failure.OTHER_SOURCE and effect.entry in change.entries
    if effect.kind in (EffectKind.BLOCKED_RANGE, EffectKind.INGRESS):
        return False
    if change.floating_ip:
        return change.floating_ip == effect.entry
    # A new blocked range is a loss by itself if it has other hosts.
    number = int(ip_address(effect.entry))
    return not STOPS.isdisjoint(change.effects) and any(contains(network_ranges(entry), number)
                                                        for entry in change.entries)


def reason_of(missing: MissingEffect) -> str:
    """Return the reason of a harm. A pin stores it, so it is the same in each batch, and names no host of a rule."""
    if missing.cause == EffectCause.PODS_STOPPED:
        return f"the node's pods cannot reach it: {missing.effect.reason}"
    if missing.cause == EffectCause.ADDRESS_HELD:
        return "this node holds its address, but does not get its rules"
    if missing.cause == EffectCause.MAPPING_LACKS:
        return f"its pod {missing.pod} is on {missing.pod_host}, whose inventory lacks the mapping"
    if missing.cause == EffectCause.NODE_UNREAD:
        return f"its pod {missing.pod} is on {missing.pod_host}, whose mappings this run has not read"
    return missing.effect.reason
