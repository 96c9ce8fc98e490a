# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the Service that changed connections go to."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property

from ...netfilter.errors import NetfilterError
from ..evaluate.path import End
from ..evaluate.rule_set import RuleSet
from ..model.packets import DESTINATION, Packets
from ..model.ranges import Ranges, complement, contains, only, single, subtract, union
from .affected import Destination, matching
from .destinations import Destinations, is_translated
from .difference import TrafficChange, by_port, has_few_ports
from .own_rules import DividedTable
from .traffic import RulesChange


class ServiceNames:
    """Names the changes of one address family. ``trace`` returns the ends of connections with their steps."""

    def __init__(self, rules: RulesChange, destinations: Destinations, service_of: Callable[[str], str],
                 trace: Callable[[RuleSet, Packets, bool], Sequence[End]]) -> None:
        self._destinations, self._service_of, self._trace = destinations, service_of, trace
        self._sides, self._local = (rules.after, rules.before), rules.before.local
        self._has_services = any(service_of(rule) for side in self._sides for model in side.models.values()
                                 for texts in model.expanded().values() for rule in texts)
        self._frontends = union([self._local, destinations.of_services]) if self._has_services else ()

    def by_frontend(self, changes: Iterable[TrafficChange]) -> Iterator[TrafficChange]:
        """Yield the changes. One for several ports of the node or of a Service's address is divided among them."""
        for change in changes:
            is_whole = self._service_of(change.rule) or subtract(change.who.packets.destination, self._frontends)
            yield from [change] if is_whole else by_port(change)

    def by_service(self, change: TrafficChange) -> list[tuple[TrafficChange, str]]:
        """Divide a change among its services. Those with the same port and the same endpoints can change as one.

        The name is empty for the connections that no service gets.
        """
        change, service = self._named(change)
        if service or not self._may_have_several(change):
            return [(change, service)]
        addresses = change.who.packets.destination
        parts = sorted({single(address) for rules in self._sides for address in rules.named_addresses(addresses)})
        by_name: dict[str, list[Ranges]] = {}
        for part in filter(None, [*parts, subtract(addresses, union(parts))]):
            by_name.setdefault(self._named(change.restrict(DESTINATION, part))[1], []).append(part)
        return [(change.restrict(DESTINATION, union(its_parts)), name) for name, its_parts in by_name.items()]

    def _may_have_several(self, change: TrafficChange) -> bool:
        packets = change.who.packets
        if not self._has_services or only(packets.destination) is not None or only(packets.destination_port) is None:
            return False
        return is_translated(change) or not subtract(packets.destination, self._frontends)

    def _named(self, change: TrafficChange) -> tuple[TrafficChange, str]:
        service = self._service_of(change.rule)
        if not service and self._has_services and (is_translated(change) or has_few_ports(change)):
            service = self._only_translator(change) or self._service_on_path(change)
        if service and not self._goes_to_frontend(change):
            # The rule of a node port has selected these connections by their port, but they pass the node.
            return change._replace(rule=""), ""
        return change, service

    def _goes_to_frontend(self, change: TrafficChange) -> bool:
        addresses = subtract(change.who.packets.destination, self._local)
        if not subtract(addresses, self._destinations.of_services):
            return True
        # Other rules translate connections, too, such as those of floating IPs.
        return is_translated(change) and any(any(self._services_of_paths(rules, change)) for rules in self._sides)

    @cached_property
    def _new_tables(self) -> list[DividedTable]:
        after = self._sides[0]
        return [DividedTable(model, complement(after.received)) for model in after.models.values()]

    def _only_translator(self, change: TrafficChange) -> str:
        """Return the service of translated connections if no other rules can translate them. This saves a trace."""
        packets, after = change.who.packets, self._sides[0]
        address = only(packets.destination)
        if address is None or contains(after.received, address) or not all(new.address for new in change.after):
            return ""
        try:
            if after.balancer or any(table.has_shared_translation for table in self._new_tables):
                return ""
            names = set(self._translators(address, packets))
        except NetfilterError:
            return ""
        return names.pop() if len(names) == 1 else ""

    def _translators(self, address: int, packets: Packets) -> list[str]:
        """Return the service of each rule for an address that can lead to a translation of the packets."""
        rules = [(table.model, rule) for table in self._new_tables for rule in table.rules_for(address)
                 if any(table.model.targets(rule)) or list(table.model.new_destinations(rule))]
        destination = Destination(packets.destination, packets.protocol, packets.destination_port)
        return [self._service_of(rule) for model, rule in rules
                if len(rules) == 1 or matching(model, rule, destination)]

    def _service_on_path(self, change: TrafficChange) -> str:
        """Return the service whose rules the connections match, if it is the same for all of them."""
        for rules in self._sides:
            found = self._services_of_paths(rules, change)
            if len(found) == 1 and found != {""}:
                return found.pop()
        return ""

    def _services_of_paths(self, rules: RuleSet, change: TrafficChange) -> set[str]:
        """Return the first service whose rules match on each path of the connections; an empty name without one."""
        service_of = self._service_of
        return {next(filter(None, (service_of(step.rule) for step in branch.all_steps() if not step.mismatch)), "")
                for _verdict, branch in self._trace(rules, change.who.packets, change.from_node)}
