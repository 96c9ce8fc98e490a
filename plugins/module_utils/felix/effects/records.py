# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a node reports about the effects of its pools, floating IPs and blocked ranges."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ...text_enum import TextEnum
from ...trace.model.ranges import Ranges

#: The key of ``NodeEffects.to_text`` in an outlook.
EFFECTS = "effects"
#: The fact of a node state that says why a plan moves jumps: one sentence for each entry that lacks its effect.
MISPLACED = "misplaced jumps"


class EffectKind(TextEnum):
    """The kinds of entries."""

    POOL = "pool"
    FLOATING_IP = "floating_ip"
    BLOCKED_RANGE = "blocked_range"
    EGRESS = "egress"
    INGRESS = "ingress"


class EffectState(TextEnum):
    """Whether packets do what an entry asks for."""

    IN_EFFECT = "in_effect"
    WITHOUT_EFFECT = "without_effect"
    UNKNOWN = "unknown"


_TITLES = {EffectKind.POOL: "pool", EffectKind.FLOATING_IP: "floating IP", EffectKind.BLOCKED_RANGE: "blocked range",
           EffectKind.EGRESS: "egress entry", EffectKind.INGRESS: "ingress entry"}


class EntryEffect(NamedTuple):
    """The state of one entry on one node, with the rules that a run leaves."""

    kind: EffectKind
    #: The network, the external address, or the name of an ingress or egress entry.
    entry: str
    family: str
    state: EffectState
    #: Unless it is in effect: what happens instead, the rule that wins, its program, and what to switch off. It names
    #: neither the entry nor the node, so it is equal for entries and nodes that have the same cause.
    reason: str = ""
    #: Whether it is a floating IP that certainly no client outside the node reaches.
    stops_all_clients: bool = False
    #: Whether the old rules had the effect that the new ones lack.
    is_lost: bool = False
    #: Whether the old rules had the entry, but not its effect, and the new ones have it.
    is_gained: bool = False
    #: The program that already does what a pool asks for, so that the pool changes nothing; usually empty.
    done_by: str = ""
    #: Whether it is unknown only because no pod uses it: the node has none, or their network policies keep them in.
    is_unused: bool = False

    @property
    def title(self) -> str:
        """The entry as reports name it, such as ``pool 10.244.0.0/16``."""
        return f"{_TITLES[self.kind]} {self.entry}"


class PodStop(NamedTuple):
    """Addresses of other hosts to which a rule of the node lets no connection of its pods pass."""

    family: str
    destinations: Ranges
    #: Such as ``dropped by the blocked range 203.0.113.0/24``.
    reason: str


class UsedAddress(NamedTuple):
    """An address whose packets must come to this node."""

    kind: EffectKind
    entry: str
    address: str
    #: Whether the run gives it to the pods of the entry on this node.
    is_new: bool
    #: Whether neighbours ask a link of the node for it. Otherwise the router needs a route.
    is_on_link: bool
    #: The link on which the node announces it, if none of its subnets has it.
    announcing_link: str = ""
    #: False for a floating IP without ``outgoing``.
    is_source: bool = True


class NodeAddresses(NamedTuple):
    """What ``shared_addresses.py`` needs of one node."""

    used: Sequence[UsedAddress] = ()
    #: See ``link_addresses``.
    links: Mapping[str, Sequence[str]] = {}

    @classmethod
    def from_json(cls, fields: Sequence[Any]) -> NodeAddresses:
        """Return the record that JSON has turned into lists."""
        return cls([UsedAddress(EffectKind(kind), *rest) for kind, *rest in fields[0]], fields[1])


class NodeEffects(NamedTuple):
    """The answer of one node. The stops show whether its pods reach the floating IPs of other nodes."""

    entries: Sequence[EntryEffect] = ()
    stops_before: Sequence[PodStop] = ()
    stops_after: Sequence[PodStop] = ()
    addresses: NodeAddresses = NodeAddresses()

    def to_text(self) -> str:
        """Return it as one text, because Ansible spends time on each value of a result."""
        return json.dumps(self, separators=(",", ":"))

    @classmethod
    def from_text(cls, text: str) -> NodeEffects:
        """Return the record of :meth:`to_text`."""
        entries, before, after, *addresses = json.loads(text)
        stops = [[PodStop(family, tuple(destinations), reason) for family, destinations, reason in side]
                 for side in (before, after)]
        return cls([EntryEffect(EffectKind(kind), entry, family, EffectState(state), *rest)
                    for kind, entry, family, state, *rest in entries],
                   stops[0], stops[1], *map(NodeAddresses.from_json, addresses))
