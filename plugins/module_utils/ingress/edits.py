# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a run of ``ingress_filter`` does to clients, and which of that is a harm.

Harms come from a comparison with the list of the last run. So a run that repairs the rules has none, and a flush hides
no edit. More clients are always a harm. Fewer are one only if the kernel tracks a connection of one of them.
"""

from __future__ import annotations

import hashlib
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import cached_property, lru_cache, partial
from typing import NamedTuple

from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind, Risk
from ..messages import first_names, one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.conntrack import working_paths
from ..netfilter.model import IPV6
from ..netfilter.nftables.ingress_rules import EVERYBODY, POD_LINKS, IngressRule, knows_pods_by_links, rules_in
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.own_table import INGRESS_MODULE, inner_addresses, part_of
from ..netfilter.nftables.plan import TablePlan
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..trace.compare.admission import Admission, Meeting, meetings, port_key, ports_by_protocol
from ..trace.compare.effects import LOSSES, Effect
from ..trace.model.describe import describe_ports, describe_protocol, networks
from ..trace.model.host import Addresses, Host
from ..trace.model.ranges import ANY, Ranges, contains, single, subtract, union
from ..trace.model.values import address_number, network_ranges

#: The time limit for reading the tracked connections.
_FLOW_SECONDS = 30
_ONLY_INSIDE = "only pods and nodes"

_opened = partial(Harm, HarmKind.OPENED, cause=Cause.EDIT, refused_by=(LOSSES, Effect.UNBLOCKED.value))
_kept_out = partial(Harm, HarmKind.KEPT_OUT, cause=Cause.IN_USE, refused_by=(LOSSES, Effect.DROPPED.value))


class EntryEdit(NamedTuple):
    """One item of the result ``ingress_edits``."""

    entry: str
    #: ``added``, ``removed``, ``changed``, ``moved`` or ``repaired``.
    kind: str
    #: Whom it allows, or how that changes.
    change: str
    #: What happens to clients, as far as that is no harm.
    effects: list[str]


def admission_of(node: NodeState, family: str, rules: Sequence[IngressRule], part: NftTable | None) -> Admission:
    """Return whom some entries let in, with the pods and nodes that a part of the table has."""
    inside = [text for texts in inner_addresses(part, INGRESS_MODULE) for text in texts]
    if knows_pods_by_links(part):
        inside += [route.network for route in node.read(NETWORK).routes.get(family, ())
                   if any(fnmatchcase(link, pattern) for link in route.interfaces for pattern in POD_LINKS)]
    return Admission(rules, Addresses.of_node(node, family, ()).local, union(map(network_ranges, inside)))


class FamilyEdit:
    """The entries of one family before and after a run. Raises ``NetfilterError``."""

    def __init__(self, node: NodeState, family: str, plan: TablePlan, last: Sequence[IngressRule] | None) -> None:
        """``last``: the entries of the last run; None if only the rules show them."""
        self.host, self._node = Host(family, Addresses.of_node(node, family, ()), lambda _name: None, None), node
        self.old_part, self.new_part = (part_of(table, INGRESS_MODULE) for table in (plan.before, plan.after))
        self.present, self.new = _readable(rules_in(self.old_part)), rules_in(self.new_part)
        self.last = self.present if last is None else last
        self.before = admission_of(node, family, self.present, self.old_part)
        self.after = admission_of(node, family, self.new, self.new_part)
        #: What the node would do without drift.
        self.intended = admission_of(node, family, self.last, self.old_part or self.new_part)

    @cached_property
    def edited(self) -> list[Meeting]:
        """The destinations of the last list and of this one."""
        return meetings(self.intended, self.after)

    def differences(self, pairs: Iterable[Meeting], gains: bool) -> Iterator[tuple[Meeting, Ranges]]:
        """Yield the clients that get in only after the run, or without ``gains`` only before it."""
        beyond = lru_cache(maxsize=None)(lambda more, fewer: subtract(subtract(more, fewer), self.after.inside))
        for pair in pairs:
            sides = pair.after.clients, pair.before.clients
            if clients := beyond(*(sides if gains else sides[::-1])):
                yield pair, clients

    def names(self, addresses: Ranges) -> list[str]:
        """Return addresses as networks."""
        return list(networks(self.host, addresses))

    def newly_kept_out(self, before: Admission, client: int, address: int, key: int) -> str:
        """Return the entry that begins to drop a connection; an empty text if none does."""
        entry = self.after.keeps_out(client, address, key)
        return "" if not entry or before.keeps_out(client, address, key) else entry

    def tracked_clients(self) -> Iterator[tuple[int, int, int]]:
        """Yield client, address and ``port_key`` of the connections that have worked. Raises ``NetfilterError``."""
        if not self._node.is_live:
            raise NetfilterError("saved files have no connections")
        return iter({(path.client, path.destination, port_key(path.protocol, path.port)): None
                     for path in working_paths(self.host.family, time.monotonic() + _FLOW_SECONDS)})

    @property
    def may_close(self) -> bool:
        """Whether the run keeps any client out that the last one has let in."""
        loses_inside = self.last and self.new and subtract(self.intended.inside, self.after.inside)
        return bool(loses_inside) or any(self.differences(self.edited, gains=False))


def _readable(rules: Iterable[IngressRule]) -> list[IngressRule]:
    """Leave out the rules that were changed by hand to something which no entry has. The run replaces them."""
    readable = []
    for rule in rules:
        with suppress(ValueError):
            Admission([rule._replace(allow=rule.allow[:1])], ())
            readable.append(rule)
    return readable


class IngressEdit:
    """The same for all families of a run."""

    def __init__(self, node: NodeState, plans: Mapping[str, TablePlan],
                 last: Mapping[str, Sequence[IngressRule]]) -> None:
        """``last``: the entries of the last run, in the families in which they are known."""
        self.families = [FamilyEdit(node, family, plan, last.get(family)) for family, plan in plans.items()]
        self._last, self._new, self._present = (
            _by_name(rules for own in self.families for rules in getattr(own, side))
            for side in ("last", "new", "present"))

    def openings(self) -> list[Harm]:
        """Return a harm for each entry that is removed, or whose ports more clients reach."""
        gained: dict[str, list[tuple[FamilyEdit, Meeting, Ranges]]] = defaultdict(list)
        replaced: set[str] = set()
        for own in self.families:
            replaced.update(pair.before.name for pair in own.edited
                            if pair.after.name and pair.after.name not in self._last)
            for pair, clients in own.differences(own.edited, gains=True):
                gained[pair.before.name].append((own, pair, clients))
        harms = [_opened(name, f"the edit lets in {_clients_at(parts)}", identity=_digest(
            [(own.host.family, pair.after.name, pair.ports, pair.after.clients) for own, pair, _clients in parts]))
            for name, parts in gained.items()]
        replaced.update(gained)
        return harms + [_opened(name, "the edit removes this entry, so later ones decide about its ports")
                        for name in self._last if name not in self._new and name not in replaced]

    def losses(self) -> list[Harm]:
        """Return a harm for each entry that begins to keep out a client with a tracked connection."""
        clients: dict[str, list[str]] = defaultdict(list)
        for own in (own for own in self.families if own.may_close):
            try:
                for client, address, key in sorted(own.tracked_clients()):
                    if entry := own.newly_kept_out(own.intended, client, address, key):
                        clients[entry] += own.names(single(client))
            except NetfilterError as error:
                return [_kept_out(name, "it may keep out clients that use its ports: " + one_line(error),
                                  risk=Risk.UNKNOWN) for name in self.closing_entries() or self._new]
        return [_kept_out(name, "it keeps out clients that use its ports", identity=_digest(
            [(rule.address, rule.allow) for rule in self._new[name]]), evidence=first_names(list(dict.fromkeys(texts))))
            for name, texts in clients.items()]

    @cached_property
    def _closed(self) -> dict[str, list[tuple[FamilyEdit, Meeting, Ranges]]]:
        closed = defaultdict(list)
        for own in self.families:
            for pair, clients in own.differences(meetings(own.before, own.after), gains=False):
                closed[pair.after.name].append((own, pair, clients))
        return dict(closed)

    def closing_entries(self) -> list[str]:
        """Return the entries that keep clients out only after the run."""
        return list(self._closed)

    def edits(self) -> Iterator[EntryEdit]:
        """Yield the entries that differ from those of the last run or from the rules, or that keep more clients out."""
        for name in {**self._new, **self._last}:
            old, new, closed = self._last.get(name), self._new.get(name), self._closed.get(name)
            effects = [f"new connections of {_clients_at(closed)} are dropped"] if closed else []
            if not (old and new):
                yield EntryEdit(name, "added" if new else "removed", f"allows {_allowed(old or new or ())}", effects)
            elif _elements(old) != _elements(new):
                yield EntryEdit(name, "changed", f"allows {_allowed(old, new)} → {_allowed(new, old)}", effects)
            elif _elements(self._present.get(name, ())) != _elements(new):
                yield EntryEdit(name, "repaired", "its rules differ from those of the last run", effects)
            elif closed:
                yield EntryEdit(name, "moved", "it decides about more connections", effects)

    def joining_nodes(self) -> list[str]:
        """Return the addresses of nodes that are kept out now, and get in after the run."""
        return [address for own in self.families if own.present and own.new
                for address in inner_addresses(own.new_part, INGRESS_MODULE)[1]
                if not contains(own.before.inside, address_number(address))]


def _by_name(rules: Iterable[IngressRule]) -> dict[str, list[IngressRule]]:
    by_name = defaultdict(list)
    for rule in rules:
        by_name[rule.name].append(rule)
    return dict(by_name)


def _elements(rules: Sequence[IngressRule]) -> list[set[str]]:
    return [set(rule.allow) for rule in rules]


def _allowed(rules: Sequence[IngressRule], others: Sequence[IngressRule] = ()) -> str:
    """Name the clients of an entry. Those that ``others`` lacks come first, because a long list is cut."""
    if all(EVERYBODY in rule.allow for rule in rules):
        return EVERYBODY
    shared = {text for rule in others for text in rule.allow}
    texts = [text if text != EVERYBODY else "::/0" if position or ":" in rule.address else "0.0.0.0/0"
             for position, rule in enumerate(rules) for text in rule.allow]
    return first_names(sorted(texts, key=shared.__contains__)) if texts else _ONLY_INSIDE


def _clients_at(parts: Sequence[tuple[FamilyEdit, Meeting, Ranges]]) -> str:
    """Return a text such as ``198.51.100.0/24 to 30080/tcp``."""
    ports = [f"{describe_ports(numbers)}/{describe_protocol(single(protocol))}"
             for protocol, numbers in ports_by_protocol(union(pair.ports for _own, pair, _clients in parts))]
    families = {own.host.family for own, pair, _clients in parts if ANY in (pair.before.clients, pair.after.clients)}
    clients = dict.fromkeys(text for own, _pair, addresses in parts if own.host.family not in families
                            for text in own.names(addresses))
    if families:
        only = "IPv6 " if families == {IPV6} else "IPv4 " if clients else ""
        clients = {f"all other {only}clients": None, **clients}
    return f"{first_names(list(clients))} to {first_names(ports)}"


def _digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()
