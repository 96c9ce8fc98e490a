# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filter of a node as its rules have it, as the last run has left it, and as a plan leaves it.

Edits are differences from the last run. So a run that repairs the rules has none, and a flush hides none.
``detectors/changed_ways.py`` finds out what they do to the ways in.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from functools import cached_property, lru_cache
from typing import NamedTuple

from ..messages import first_names
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.tcp_sockets import client_paths
from ..netfilter.nftables.ingress_rules import EVERYBODY, POD_LINKS, IngressRule, knows_pods_by_links, rules_in
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.own_table import INGRESS_MODULE, inner_addresses, part_of
from ..netfilter.nftables.plan import TablePlan
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..trace.compare.admission import Admission, Region, port_key, regions
from ..trace.model.describe import networks
from ..trace.model.host import Addresses, Host
from ..trace.model.ranges import Ranges, contains, subtract, union
from ..trace.model.values import address_number, network_ranges

#: The time limit for reading the tracked connections.
_FLOW_SECONDS = 30
_ONLY_INSIDE = "only pods and nodes"
#: The positions in ``Region.gates``.
PRESENT, INTENDED, AFTER = range(3)


class EntryEdit(NamedTuple):
    """One item of the result ``ingress_edits``."""

    entry: str
    #: ``added``, ``removed``, ``changed``, ``moved`` or ``repaired``.
    kind: str
    #: Whom it allows, or how that changes.
    change: str


def admission_of(node: NodeState, family: str, rules: Sequence[IngressRule], part: NftTable | None) -> Admission:
    """Return whom some entries let in, with the pods and nodes that a part of the table has."""
    inside = [text for texts in inner_addresses(part, INGRESS_MODULE) for text in texts]
    if knows_pods_by_links(part):
        inside += [route.network for route in node.read(NETWORK).routes.get(family, ())
                   if any(fnmatchcase(link, pattern) for link in route.interfaces for pattern in POD_LINKS)]
    return Admission(rules, Addresses.of_node(node, family, ()).local, union(map(network_ranges, inside)))


class FamilyChange:
    """The filter of one family. Raises ``NetfilterError``."""

    def __init__(self, node: NodeState, family: str, tables: tuple[NftTable | None, NftTable | None],
                 last: Sequence[IngressRule] | None) -> None:
        """``tables``: before and after the run. ``last``: the entries of the last run; None if only rules show them."""
        self.host, self._node = Host(family, Addresses.of_node(node, family, ()), lambda _name: None, None), node
        self.old_part, self.new_part = (part_of(table, INGRESS_MODULE) for table in tables)
        present, self.new = _readable(rules_in(self.old_part)), rules_in(self.new_part)
        self.present, self.last = (_renamed(rules, self.new) for rules in (present, present if last is None else last))
        #: The earlier name of each entry that gets another one.
        self.old_names = {rule.name: old.name for rule, old in zip(self.last, last or present) if rule.name != old.name}
        self.before = admission_of(node, family, self.present, self.old_part)
        self.after = admission_of(node, family, self.new, self.new_part)
        #: What the node would do without drift.
        self.intended = admission_of(node, family, self.last, self.old_part if self.present else self.new_part)

    @cached_property
    def regions(self) -> list[Region]:
        """All destinations, each with the entries that decide about it: ``PRESENT``, ``INTENDED`` and ``AFTER``."""
        return regions([self.before, self.intended, self.after])

    def differences(self, more: int, fewer: int) -> Iterator[Region]:
        """Yield the destinations at which the entries of one side let in clients that those of another keep out."""
        beyond = lru_cache(maxsize=None)(lambda many, few: subtract(subtract(many, few), self.after.inside))
        return (region for region in self.regions if beyond(region.gates[more].clients, region.gates[fewer].clients))

    def names(self, addresses: Ranges) -> list[str]:
        """Return addresses as networks."""
        return list(networks(self.host, addresses))

    def newly_kept_out(self, before: Admission, client: int, address: int, key: int) -> str:
        """Return the entry that begins to drop a connection; an empty text if none does."""
        entry = self.after.keeps_out(client, address, key)
        return "" if not entry or before.keeps_out(client, address, key) else entry

    def connected_clients(self) -> Iterator[tuple[int, int, int]]:
        """Yield client, address and ``port_key`` of the connections that have worked. Raises ``NetfilterError``."""
        if not self._node.is_live:
            raise NetfilterError("saved files have no connections")
        return iter({(path.client, path.destination, port_key(path.protocol, path.port)): None
                     for path in client_paths(self.host.family, time.monotonic() + _FLOW_SECONDS)})

    @property
    def lost_inside(self) -> Ranges:
        """The addresses that no longer count as those of pods or nodes."""
        return subtract(self.intended.inside, self.after.inside) if self.last and self.new else ()

    @property
    def may_close(self) -> bool:
        """Whether the run keeps any client out that the last one has let in."""
        return bool(self.lost_inside) or any(self.differences(INTENDED, AFTER))


def _readable(rules: Iterable[IngressRule]) -> list[IngressRule]:
    """Leave out the rules that were changed by hand to something which no entry has. The run replaces them."""
    readable = []
    for rule in rules:
        with suppress(ValueError):
            Admission([rule._replace(allow=rule.allow[:1])], ())
            readable.append(rule)
    return readable


def _renamed(rules: Sequence[IngressRule], new: Sequence[IngressRule]) -> list[IngressRule]:
    """Give each rule the new name of the entry with its address and ports, unless another rule has that name."""
    taken = {rule.name for rule in rules}
    names = {destination_of(rule): rule.name for rule in new if rule.name not in taken}
    return [rule._replace(name=names.get(destination_of(rule), rule.name)) for rule in rules]


def destination_of(rule: IngressRule) -> tuple[str, frozenset[str]]:
    """Return the address and the ports of a rule."""
    return rule.address, frozenset(f"{text}/{protocol}" for protocol, texts in rule.ports.items() for text in texts)


class FilterChange:
    """The same for all families of a run."""

    def __init__(self, node: NodeState, plans: Mapping[str, TablePlan],
                 last: Mapping[str, Sequence[IngressRule]]) -> None:
        """``last``: the entries of the last run, in the families in which they are known."""
        self.families = [FamilyChange(node, family, (plan.before, plan.after), last.get(family))
                         for family, plan in plans.items()]
        self._last, self._new, self._present = (
            _by_name(rule for own in self.families for rule in getattr(own, side))
            for side in ("last", "new", "present"))

    @property
    def lets_more_in(self) -> bool:
        """Whether the entries let in a client that the present ones keep out."""
        return any(any(own.differences(AFTER, PRESENT)) for own in self.families)

    def closing_entries(self) -> list[str]:
        """Return the entries that keep clients out only after the run."""
        return list(dict.fromkeys(region.gates[AFTER].name for own in self.families
                                  for region in own.differences(PRESENT, AFTER)))

    def edits(self) -> Iterator[EntryEdit]:
        """Yield the entries that differ from those of the last run or from the rules, or that keep more clients out."""
        closing = set(self.closing_entries())
        old_names = {name: old for own in self.families for name, old in own.old_names.items()}
        for name in {**self._new, **self._last}:
            old, new = self._last.get(name), self._new.get(name)
            if not (old and new):
                yield EntryEdit(name, "added" if new else "removed", f"allows {_allowed(old or new or ())}")
            elif changes := list(_changes(old, new, old_names.get(name, ""))):
                yield EntryEdit(name, "changed", "; ".join(changes))
            elif _elements(self._present.get(name, ())) != _elements(new):
                yield EntryEdit(name, "repaired", "its rules differ from those of the last run")
            elif name in closing:
                yield EntryEdit(name, "moved", "it decides about more connections")

    def joining_nodes(self) -> list[str]:
        """Return the addresses of nodes that are kept out now, and get in after the run."""
        return [address for own in self.families if own.present and own.new
                for address in inner_addresses(own.new_part, INGRESS_MODULE)[1]
                if not contains(own.before.inside, address_number(address))]


def _changes(old: Sequence[IngressRule], new: Sequence[IngressRule], old_name: str) -> Iterator[str]:
    if old_name:
        yield f"was called {old_name}"
    if destination_of(old[0]) != destination_of(new[0]):
        yield f"is for {_place(old[0])} → {_place(new[0])}"
    if _elements(old) != _elements(new):
        yield f"allows {_allowed(old, new)} → {_allowed(new, old)}"


def _place(rule: IngressRule) -> str:
    address, ports = destination_of(rule)
    return f"{address} {first_names(sorted(ports))}".lstrip()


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
