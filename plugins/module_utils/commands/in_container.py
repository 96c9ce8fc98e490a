# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a user's Molecule scenario asks about the rules of a container. The answer is JSON.

``written`` lists the modules that have rules, and ``flushed`` what is missing of these. ``trace`` reads connections as
``[SOURCE, PROTOCOL, ADDRESS, PORT]``, and returns the ends of each.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache, partial
from typing import Any, NamedTuple

from ..agent.earlier_runs import last_configuration
from ..agent.healing.markers import MarkerCheck
from ..agent.last_applied import MODULE_ORDER
from ..agent.last_input import recorded_params
from ..agent.last_rules import check_again
from ..agent.pod_entries import with_present_markers
from ..expectations.reasons import Reasons, translator
from ..expectations.results import BY_FLOATING_IP, BY_SERVICE
from ..netfilter.rules.addresses import family_of
from ..node_state.from_kernel import KernelState
from ..reconcile.all_rules import read_all_rules
from ..runs.rule_modules import definition_of
from ..state_dir import DEFAULT_PATH, StateDir
from ..trace.compare.other_networks import service_on
from ..trace.evaluate.connection import Exchange, connect, sender, with_interfaces
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.packets import NEW, Branch, Packets
from ..trace.model.ranges import ANY, only, single
from ..trace.model.rules import UNKNOWN
from ..trace.model.values import network_ranges, protocol_number

#: Seconds for all traces. Later connections get no ends.
_TIME_LIMIT = 60
_CLIENT_PORT = 40000


class TracedEnd(NamedTuple):
    """What a node does with a part of the connections to one destination."""

    #: What stops them; empty if they pass.
    stop: str
    source: str
    address: str
    port: int
    #: Why they have that source.
    masquerading: str
    #: The entry whose rule has given them that address, such as "the floating IP 198.51.100.10"; empty if none has.
    taken_by: str


def flushed() -> list[str]:
    """Return the missing marker rules. That also works on a node that stores no configuration."""
    missing, check, state_dir = [], MarkerCheck(), StateDir(DEFAULT_PATH)
    for name in written():
        # To plan the rules again takes much longer.
        markers = with_present_markers(last_configuration(state_dir, name)).markers
        if markers is None or check.missing(markers, name):
            params = {**recorded_params(name), "exclusive": True}
            result, _context = check_again(definition_of(name), params, state_dir)
            missing += check.missing(result.markers(), name) if result.changed else []
    return missing


def written() -> list[str]:
    """Return the modules whose last run has left rules."""
    return [name for name in MODULE_ORDER if recorded_params(name)]


def traces(connections: Iterable[Sequence[Any]]) -> Iterator[list[TracedEnd]]:
    """Yield the ends of each connection, as far as they are known. An empty source stands for the node."""
    rules_of = lru_cache(partial(read_all_rules, KernelState(read_only=True)))
    end = time.monotonic() + _TIME_LIMIT
    for source, protocol, address, port in connections:
        rules, destination = rules_of(str(family_of(address)))[0], network_ranges(address)
        packets, from_node = with_interfaces(rules, Packets(
            source=network_ranges(source) if source else sender(rules, destination), destination=destination,
            protocol=single(protocol_number(protocol)), source_port=single(_CLIENT_PORT),
            destination_port=single(int(port)), in_interface=ANY, out_interface=ANY, state=NEW))
        exchanges = connect(rules, Branch(packets), from_node) if time.monotonic() < end else []
        yield [_end_of(rules, exchange, address) for exchange in exchanges if exchange.last.verdict != UNKNOWN]


def _end_of(rules: RuleSet, exchange: Exchange, destination: str) -> TracedEnd:
    packets, reasons = exchange.request.branch.packets, Reasons(rules)
    source = packets.source if only(packets.source) is not None else sender(rules, packets.destination)
    return TracedEnd("" if exchange.works else reasons.of_stop(exchange), rules.address_text(source[0]),
                     rules.address_text(packets.destination[0]), packets.destination_port[0],
                     reasons.of_source(exchange), _taken_by(exchange, destination))


def _taken_by(exchange: Exchange, destination: str) -> str:
    owner = translator(exchange)
    if owner == BY_FLOATING_IP:
        return f"{owner} {destination}"
    return f"{owner} {service_on(exchange.request.branch)}".rstrip() if owner == BY_SERVICE else owner


if __name__ == "__main__":
    without_input = {"flushed": flushed, "written": written}.get(sys.argv[1])
    json.dump(without_input() if without_input else list(traces(json.load(sys.stdin))), sys.stdout)
