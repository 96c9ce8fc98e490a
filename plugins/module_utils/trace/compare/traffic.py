# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The field ``traffic`` of a module's result: which connections a plan treats differently."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple, Optional, TypedDict

from ..model.ranges import ANY, Ranges
from .surroundings import Surroundings

if TYPE_CHECKING:
    from ..evaluate.rule_set import AnyTables, RuleSet
    from .address_names import AddressName
    from .affected import Destination
    from .pools import Pools

#: The label of connections to a port of the node that an endpoint no longer gets.
PORT_CLOSES = "the port closes"
#: The values of ``reason`` for a Service that kube-proxy refuses.
NO_ENDPOINTS, NO_LOCAL_ENDPOINTS = "no endpoints are left", "the traffic policy Local finds no endpoint"
#: The field of a change with the texts that identify it, where they differ from those for people.
KEY_TEXTS = "key_texts"
#: The label of connections that a load balancer with ``ipMode: Proxy`` gets.
TO_BALANCER = "to the load balancer"


class Claim(NamedTuple):
    """A Service that has an address and port."""

    #: ``namespace/name``
    service: str
    #: Whether it gets no rules, because a load balancer passes the connections on to a node port.
    is_proxied: bool = False
    #: Whether the address is from ``spec.externalIPs``, which nothing has allocated.
    is_external: bool = False


#: Returns the claims to a family, protocol, port and address. None in place of the address stands for a node port.
ClaimsAt = Callable[[str, int, int, Optional[int]], Sequence[Claim]]


class KnownAddresses(NamedTuple):
    """What rules do not tell about the addresses of one family."""

    #: The addresses of pods; empty if they are unknown.
    pods: Ranges = ()
    #: Addresses that no host has, such as cluster IPs. Connections to them arrive only if they are translated.
    virtual: Ranges = ()
    #: The endpoints on this node. Others do not connect to themselves through it.
    local_endpoints: Ranges = ANY
    #: What users call addresses, the wider ones first.
    names: Sequence[AddressName] = ()
    #: What the Services claim after the change; None if the change has no objects of them.
    claims: ClaimsAt | None = None


class RulesChange(NamedTuple):
    """All rules of one address family before and after a change."""

    before: RuleSet
    after: RuleSet
    #: The names of ipsets that differ.
    changed_sets: Collection[str] = ()
    addresses: KnownAddresses = KnownAddresses()
    surroundings: Surroundings = Surroundings()
    #: The pools of a table of Calico that these rules lack, and that does not change.
    pools: Pools | None = None
    #: The only destinations to compare. None stands for all that the change affects.
    destinations: Sequence[Destination] | None = None
    #: For each module, a function that returns the node's rules as its last run would leave them.
    last_rules: Sequence[Callable[[], Sequence[RuleSet]]] = ()
    #: Whether the listeners stand for ports from which a rule may lead to a process of the node.
    follows_redirects: bool = False
    #: Reads the nftables tables of other programs, see ``other_programs.py``. Raises ``NetfilterError``.
    other_tables: Callable[[], AnyTables] = dict
    #: Returns those of some addresses with which the node forwards a tracked connection. Raises ``NetfilterError``.
    tracked_hosts: Callable[[Ranges], Ranges] | None = None
    #: The names of all egress entries after the change, also of those without pods. None if the run has no such list.
    egress_entries: Collection[str] | None = None
    #: Returns the address of each entry of the last run, in their order. None if the run edits no list.
    last_egress_entries: Callable[[], Mapping[str, str]] | None = None
    #: The removed entries whose pods the node shows to be gone, although they still have a rule.
    ended_egress_entries: Collection[str] = ()


class _UnlistedChanges(TypedDict, total=False):
    #: Those beyond the limit of ``changes`` that a verdict or a summary needs. Their outcomes have no chains.
    unlisted: list[dict[str, Any]]


class TrafficEffects(_UnlistedChanges):
    """The field ``traffic`` of a result."""

    count: int
    complete: bool
    #: Why the comparison is not complete.
    unfinished: str
    #: The number of changes that are losses. They are the first of ``changes``.
    losses: int
    #: The number of changes by effect.
    effects: dict[str, int]
    changes: list[dict[str, Any]]


def unfinished_of(traffic: Mapping[str, Any]) -> str:
    """Return what to tell users about a field ``traffic`` that is not complete; otherwise an empty text."""
    if traffic.get("complete", True):
        return ""
    return f"not all connections were compared ({traffic.get('unfinished') or 'too many destinations'})"


def foreign_source_warnings(traffic: Mapping[str, Any]) -> list[str]:
    """Return a warning for each new source address in a field ``traffic`` that the node does not have."""
    sources = {source for change in traffic["changes"] for source in change.get("foreign_sources", ())}
    return [f"connections get the source {source}, which is not an address of this node. Their replies go elsewhere, "
            "unless the network routes that address to this node" for source in sorted(sources)]


def row_key(change: Mapping[str, Any]) -> str:
    """Return what identifies one of the field's ``changes``."""
    change = {**change, **change.get(KEY_TEXTS, {})}
    # The text of a node port's destination depends on link-local addresses, which come and go with each pod.
    place = ("node_addresses", "port") if change.get("node_addresses") else ("destination",)
    names = ("family", "service", "protocol", *place, "source", "interfaces", "failure")
    return " ".join([*(str(change.get(name, "")) for name in names), *change.get("effects", ())])
