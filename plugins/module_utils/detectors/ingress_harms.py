# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the harms in the compared ways of a node. The table "Edits" in docs/ingress.md lists them."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache, partial
from typing import Any, NamedTuple

from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind, Risk
from ..ingress.entries import IngressEntry
from ..ingress.filter_change import AFTER, INTENDED, FamilyChange
from ..messages import first_names, one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.ipvs import join_port
from ..netfilter.model import IPV4, IPV6
from ..netfilter.rules.addresses import Network, family_of
from ..trace.compare.admission import port_key
from ..trace.compare.effects import LOSSES, Effect
from ..trace.model.ranges import ANY, Ranges, contains, intersect, single, subtract, union
from ..trace.model.values import address_number, network_ranges, protocol_number
from .changed_ways import ComparedWay, WayComparison
from .lockout import ssh_session
from .way_rows import ports_text

#: An edit can add so many networks without a question, each with at least this prefix length.
_MOST_NETWORKS, _SHORTEST_PREFIX = 4, {IPV4: 24, IPV6: 48}
_OF_OPENINGS, _OF_CLOSINGS = (LOSSES, Effect.UNBLOCKED.value), (LOSSES, Effect.DROPPED.value)

_kept_out = partial(Harm, HarmKind.KEPT_OUT, cause=Cause.IN_USE, refused_by=_OF_CLOSINGS)


class _Difference(NamedTuple):
    """The clients that an edit lets in at a way, or keeps from it."""

    change: FamilyChange
    part: ComparedWay
    clients: Ranges


def openings(comparisons: Iterable[WayComparison], entries: Sequence[IngressEntry]) -> Iterator[Harm]:
    """Yield a harm for each entry whose ports more clients reach. By default, a few small networks are not refused."""
    gained = _by_entry((own.change, part, intersect(_gained(part), part.gates[AFTER].clients))
                       for own in comparisons for part in own.compared)
    added = _added_networks([difference for own in gained.values() for difference in own], entries)
    for name, differences in gained.items():
        networks = _added_networks(differences, entries)
        is_small = networks is not None and len(added or networks) <= _MOST_NETWORKS and all(
            network.length >= _SHORTEST_PREFIX[network.family] for network in networks)
        yield Harm(HarmKind.OPENED, name, f"the edit lets in {_clients_at(differences)}",
                   None if is_small else Cause.EDIT, Risk.NO_LOSS if is_small else Risk.LOSS, _OF_OPENINGS,
                   _identity(differences))


def _gained(part: ComparedWay) -> Ranges:
    return subtract(part.clients[AFTER], part.clients[INTENDED])


def _added_networks(differences: Sequence[_Difference], entries: Sequence[IngressEntry]) -> set[Network] | None:
    """Return the networks in ``allow`` that let these clients in; None if some get in without one."""
    if any(part.gates[AFTER].clients == ANY for _change, part, _clients in differences):
        return None
    by_name = {entry.name: entry for entry in reversed(entries)}
    ranges_of = lru_cache(maxsize=None)(network_ranges)
    alike = {(change.host.family, part.gates[AFTER].name, clients) for change, part, clients in differences}
    return {network for family, name, clients in alike for network in by_name[name].networks
            if network.family == family and intersect(ranges_of(network.text), clients)}


def opened_networks(comparison: WayComparison, networks: Mapping[str, Ranges]) -> Iterator[Harm]:
    """Yield a harm for each network that passes some entries only because it counts as one of pods."""
    for network, addresses in networks.items():
        parts = [part for part in comparison.compared
                 if intersect(subtract(_gained(part), part.gates[AFTER].clients), addresses)]
        if names := sorted({part.gates[AFTER].name for part in parts}):
            yield Harm(HarmKind.INSIDE, network, "it has no new pods, but all its hosts begin to count as pods, and "
                       f"pass the ingress entries {first_names(names)}", Cause.EDIT, refused_by=_OF_OPENINGS,
                       identity=f"{network} is inside")


def named_losses(comparisons: Iterable[WayComparison]) -> Iterator[Harm]:
    """Yield a harm for each entry that has allowed a client which the edit keeps out."""
    lost = _by_entry((own.change, part, intersect(subtract(part.clients[INTENDED], part.clients[AFTER]),
                                                  part.gates[INTENDED].clients))
                     for own in comparisons for part in own.compared if part.gates[INTENDED].name)
    for name, differences in lost.items():
        others = sorted({part.gates[AFTER].name for _change, part, _clients in differences} - {name})
        reason = f", because the entry {first_names(others)} decides instead" if others else ""
        yield _kept_out(name, f"the edit takes the access of {_clients_at(differences)}{reason}", cause=Cause.EDIT,
                        identity="taken " + _identity(differences))


def connected_clients(changes: Iterable[FamilyChange]) -> Iterator[Harm]:
    """Yield a harm for each entry that begins to keep out a client with a connection."""
    clients: dict[str, list[str]] = defaultdict(list)
    changes = list(changes)
    for change in (change for change in changes if change.may_close):
        try:
            for client, address, key in sorted(change.connected_clients()):
                if entry := change.newly_kept_out(change.intended, client, address, key):
                    clients[entry] += change.names(single(client))
        except NetfilterError as error:
            closing = dict.fromkeys(region.gates[AFTER].name for region in change.differences(INTENDED, AFTER))
            yield from (_kept_out(name, "it may keep out clients that use its ports: " + one_line(error),
                                  risk=Risk.UNKNOWN) for name in closing or [rule.name for rule in change.new])
            return
    for name, texts in clients.items():
        rules = [(rule.address, rule.allow) for change in changes for rule in change.new if rule.name == name]
        yield _kept_out(name, "it keeps out clients that use its ports", identity=_digest(rules),
                        evidence=first_names(list(dict.fromkeys(texts))))


def cluster_kept_out(change: FamilyChange, lost: Ranges) -> Iterator[Harm]:
    """Yield a harm for each network of pods and each node that an entry begins to keep out."""
    for network in change.names(union(subtract(lost, gate.clients) for gate in change.after.gates)):
        yield Harm(HarmKind.INSIDE, network, "this node has a route to pods in it or through it, but the ingress "
                   "entries begin to keep it out", Cause.EDIT, refused_by=_OF_CLOSINGS,
                   identity=f"{network} is outside")


def controller_kept_out(changes: Iterable[FamilyChange], api: Mapping[str, Any]) -> Iterator[Harm]:
    """Yield the harm if the controller could no longer reach an API server on this node.

    ``api``: its ``port``, and the controller's own address for each of its ``addresses``. A router may translate that
    one, so the harm also needs the client of the SSH session to be kept out.
    """
    key, session = port_key(protocol_number("tcp"), api["port"]), ssh_session()
    for change, (address, source) in ((change, pair) for change in changes for pair in api["addresses"].items()):
        family, server = change.host.family, address_number(address)
        if family_of(address) != family or not contains(change.host.local, server):
            continue
        clients = [source, *([session.client] if session and family_of(session.client) == family else ())]
        if all(change.after.keeps_out(address_number(client), server, key) for client in clients):
            entries = {change.newly_kept_out(change.intended, address_number(client), server, key): client
                       for client in clients}
            yield from (_kept_out(entry, f"it keeps the controller, which connects from {client}, from the API server "
                                  f"at {join_port(address, api['port'])}", identity=f"API server {client}")
                        for entry, client in entries.items() if entry)


def _by_entry(differences: Iterable[tuple[FamilyChange, ComparedWay, Ranges]]) -> dict[str, list[_Difference]]:
    """Return those that have clients, by the entry that has decided before the edit."""
    by_entry = defaultdict(list)
    for change, part, clients in differences:
        if clients:
            by_entry[part.gates[INTENDED].name].append(_Difference(change, part, clients))
    return by_entry


def _clients_at(differences: Sequence[_Difference]) -> str:
    """Return a text such as ``198.51.100.0/24 to 30080/tcp``."""
    families = {change.host.family for change, part, _clients in differences
                if ANY in (part.gates[INTENDED].clients, part.gates[AFTER].clients)}
    # Each node is inside the cluster for itself, so the entries give the networks in which all nodes agree.
    named = {(change, _around(part, clients)): None for change, part, clients in differences
             if change.host.family not in families}
    texts = dict.fromkeys(text for change, addresses in named for text in change.names(addresses))
    if families:
        only = "IPv6 " if families == {IPV6} else "IPv4 " if texts else ""
        texts = {f"all other {only}clients": None, **texts}
    return f"{first_names(list(texts))} to {ports_text(part.way for _change, part, _clients in differences)}"


def _around(part: ComparedWay, clients: Ranges) -> Ranges:
    """Return the clients about which the two entries differ in the same direction."""
    old, new = part.gates[INTENDED].clients, part.gates[AFTER].clients
    return subtract(new, old) if intersect(clients, new) else subtract(old, new)


def _identity(differences: Iterable[_Difference]) -> str:
    """Return what is the same on all nodes, whichever programs run there."""
    ports = defaultdict(list)
    for change, part, _clients in differences:
        ports[change.host.family, part.gates[AFTER].name, part.gates[AFTER].clients, part.way.protocol].append(
            part.way.ports)
    return _digest(sorted((key, union(numbers)) for key, numbers in ports.items()))


def _digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()
