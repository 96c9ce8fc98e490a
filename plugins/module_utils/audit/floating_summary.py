# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the check across nodes gets about the floating IPs and the addresses of a node."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from ..diagnosis.summary import Fact
from ..felix.effects.records import EffectKind, NodeEffects
from ..netfilter.rules.addresses import family_of
from ..node_state.state import NodeState

TOPIC = "floating_ips"
#: kube-proxy gives it the address of each Service, on each node.
_IPVS_LINK = "kube-ipvs0"
_MOST_ADDRESSES, _MOST_STOPS, _MOST_BOUNDS = 256, 16, 128


class FloatingSummary(NamedTuple):
    """One node in one family."""

    #: The addresses of its links.
    addresses: Sequence[str] = ()
    #: The floating IPs for which it has rules, and those of them whose outage is already reported.
    mapped: Sequence[str] = ()
    failing: Sequence[str] = ()
    #: The reason and the destinations of each ``PodStop``. The bounds are hexadecimal, because they can have 128 bits.
    stops: Sequence[tuple[str, Sequence[str]]] = ()


def floating_fact(node: NodeState, family: str, effects: NodeEffects, failing: Collection[str]) -> Fact:
    """Return the summary of a family. Raises ``NetfilterError``."""
    mapped = [effect.entry for effect in effects.entries
              if effect.kind == EffectKind.FLOATING_IP and effect.family == family]
    addresses = {address for link, texts in node.link_addresses().items() if link != _IPVS_LINK
                 for address in texts if family_of(address) == family and _is_routable(address)}
    stops = [(stop.reason, [f"{bound:x}" for bound in stop.destinations[:_MOST_BOUNDS]])
             for stop in effects.stops_after if stop.family == family]
    return Fact(TOPIC, FloatingSummary(sorted(addresses)[:_MOST_ADDRESSES], mapped,
                                       [address for address in mapped if address in failing], stops[:_MOST_STOPS]))


def _is_routable(text: str) -> bool:
    address = ip_address(text)
    return not (address.is_loopback or address.is_link_local)
