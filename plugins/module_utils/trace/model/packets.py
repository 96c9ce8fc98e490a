# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets of packets, and what has happened to them on their way through the rules."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from ...netfilter.kernel.routes import Route
from .assumptions import Assumption
from .ranges import ANY, Ranges, intersect, single, subtract, union

#: The numbers of connection-tracking states in ``Packets.state``.
STATES = {"INVALID": 0, "NEW": 1, "ESTABLISHED": 2, "RELATED": 3, "UNTRACKED": 4}
INVALID, NEW, ESTABLISHED, RELATED, UNTRACKED = map(single, STATES.values())
TCP_FLAGS = {"FIN": 1, "SYN": 2, "RST": 4, "PSH": 8, "ACK": 16, "URG": 32, "ECN": 64, "CWR": 128}


class Packets(NamedTuple):
    """All packets whose fields have any of the given values."""

    source: Ranges = ANY
    destination: Ranges = ANY
    protocol: Ranges = ANY
    source_port: Ranges = ANY
    destination_port: Ranges = ANY
    #: 256 × type + code of an ICMP message.
    icmp_type: Ranges = ANY
    #: See ``ranges.interface_names``.
    in_interface: Ranges = ANY
    out_interface: Ranges = ANY
    state: Ranges = ANY

    def reversed(self) -> Packets:
        """Return the packets of the other direction."""
        return Packets(self.destination, self.source, self.protocol, self.destination_port, self.source_port,
                       self.icmp_type, self.out_interface, self.in_interface, self.state)


#: Positions of the fields in ``Packets``.
(SOURCE, DESTINATION, PROTOCOL, SOURCE_PORT, DESTINATION_PORT, ICMP_TYPE, IN_INTERFACE, OUT_INTERFACE,
 STATE) = range(9)


class Step(NamedTuple):
    """A rule, or the policy of a chain, that packets have met."""

    #: The base chain. Steps of the kernel itself, such as routing, have no table and no chain.
    hook: str
    table: str
    chain: str
    #: Position of the rule in the chain, from 1 on. 0 stands for the policy.
    position: int
    rule: str
    #: Why the rule did not match: its first condition that is false. Empty if it matched.
    mismatch: str = ""
    #: Number of rules that did not match for the same reason, from ``position`` on.
    rules: int = 1
    #: What the step has done to the packets: a verdict, or a code such as ``dnat``; see ``rules.py``.
    effect: str = ""
    #: The chain that it leads to.
    target: str = ""


class Observer(NamedTuple):
    """Collects what the way of a single packet depends on. Packets that compare equally take the same way."""

    #: Tells by table and chain which rules are left out.
    ignores: Callable[[str, str], bool]
    #: Each value of the packet, with the set that it was compared with.
    comparisons: list[tuple[Ranges, Ranges]]
    #: False if one comparison may stand for all rules of other networks.
    needs_each_rule: bool = True


class Branch(NamedTuple):
    """Packets that have been treated equally until now."""

    packets: Packets
    #: Which part of the connections takes this branch, because of random decisions.
    share: float = 1.0
    mark: int = 0
    connection_mark: int = 0
    #: Address and port before the destination was translated. Empty for the one that was kept.
    original: tuple[Ranges, Ranges] | None = None
    #: The new source; empty if it is kept.
    new_source: str = ""
    #: The same for the source.
    original_source: tuple[Ranges, Ranges] | None = None
    #: The state that conditions see because connection tracking does not know the packets (yet); usually empty.
    untracked_state: Ranges = ()
    #: Each entry of the sender in a list of ``-m recent``.
    recent: tuple[str, ...] = ()
    #: Conditions that cannot be evaluated, and whether they are assumed to be true.
    assumptions: tuple[tuple[Assumption, bool], ...] = ()
    #: True if it is unknown what happened to the packets before. Conditions on that then both match and do not match.
    any_history: bool = False
    #: The last step and all earlier ones, as nested pairs. None if steps are not recorded.
    steps: Any = None
    #: For later packets of a connection: its first packet after all rules, and whether they go the other way.
    request: Any = None
    is_reply: bool = False
    #: 0 if they follow from the state.
    tcp_flags: int = 0
    #: The zone of connection tracking.
    zone: int = 0
    #: None before routing, and if routes are unknown.
    route: Route | None = None
    observer: Observer | None = None
    #: True while a bridge passes the packets from one port to another.
    is_bridged: bool = False
    #: True if IPVS has translated the destination. The connection does not get the state DNAT from that.
    by_ipvs: bool = False
    #: The outgoing interface that the chains of OUTPUT saw. Later chains may see another one. Empty until then.
    output_interface: Ranges = ()
    #: A decision diagram that selects some of the packets, as they were sent. None for all. See ``summaries.py``.
    within: Any = None
    #: True if each random decision takes only its first choice. ``share`` still tells whether there was one.
    is_sample: bool = False

    @property
    def is_tracked(self) -> bool:
        """Whether the packets belong to a connection."""
        return not self.untracked_state and self.packets.state not in (INVALID, UNTRACKED)

    def observe(self, found: Ranges, values: Ranges) -> None:
        """Tell the observer that a value of the packets was compared with a set."""
        if self.observer is not None:
            self.observer.comparisons.append((found, values))

    def after(self, step: Step) -> Branch:
        """Return the packets with one more step, if steps are recorded."""
        return self if self.steps is None else self._replace(steps=(step, self.steps))

    def all_steps(self) -> list[Step]:
        """Return all recorded steps, the first one first."""
        steps, rest = [], self.steps
        while rest:
            step, rest = rest  # pylint: disable=unpacking-non-sequence
            steps.append(step)
        return steps[::-1]

    def split(self, field: int, values: Ranges) -> tuple[Branch | None, Branch | None]:
        """Return the packets whose field has one of the values, and all others."""
        found = self.packets[field]
        self.observe(found, values)
        inside = intersect(found, values)
        if not inside:
            return None, self
        if inside == found:
            return self, None
        return self.restrict(field, inside), self.restrict(field, subtract(found, values))

    def split_any(self, sets: Sequence[Mapping[int, Ranges]]) -> tuple[Branch | None, Branch | None] | None:
        """Return the packets that are in any of the sets, given as values of some fields, and all others.

        Returns None if the result would be more than two branches.
        """
        #: For each set that has some of the packets, the fields that restrict them.
        partly: list[dict[int, Ranges]] = []
        for one in sets:
            for field, values in one.items() if self.observer else ():
                self.observe(self.packets[field], values)
            common = {field: intersect(self.packets[field], values) for field, values in one.items()}
            if all(common.values()):
                partly.append({field: values for field, values in common.items() if values != self.packets[field]})
        if not partly:
            return None, self
        if {} in partly:
            return self, None
        if len({tuple(fields) for fields in partly}) > 1 or len(partly[0]) > 1:
            return None
        field = next(iter(partly[0]))
        return self.split(field, union(fields[field] for fields in partly))

    def restrict(self, field: int, values: Ranges) -> Branch:
        """Return a branch in which the field has these values."""
        fields: list[Ranges] = list(self.packets)
        fields[field] = values
        return self._replace(packets=Packets(*fields))

    @property
    def entered(self) -> Packets:
        """The packets as they were before translation."""
        return self._with(DESTINATION, DESTINATION_PORT, self.original)

    @property
    def variables(self) -> Packets:
        """The fields that ``within`` refers to, at the end of a trace.

        Packets of this node have no incoming interface. That field then stands for their second outgoing one.
        """
        packets = self.entered
        if not self.output_interface:
            return packets
        return packets._replace(in_interface=packets.out_interface, out_interface=self.output_interface)

    def with_original_source(self) -> Branch:
        """Return the packets with the source that they had before translation."""
        return self._replace(packets=self._with(SOURCE, SOURCE_PORT, self.original_source), original_source=None)

    def _with(self, address: int, port: int, original: tuple[Ranges, Ranges] | None) -> Packets:
        if original is None:
            return self.packets
        fields = list(self.packets)
        fields[address], fields[port] = original[0] or fields[address], original[1] or fields[port]
        return Packets(*fields)
