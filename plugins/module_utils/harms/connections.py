# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The connections that a change treats differently: reads the field ``traffic`` of a module's result."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from ..trace.compare.traffic import KEY_TEXTS, row_key, unfinished_of


class Outcome(NamedTuple):
    """What happens to a share of the new connections."""

    #: ``delivered``, ``untranslated``, ``dropped``, ``rejected`` or ``unknown``.
    result: str
    #: Address and port that receives delivered connections.
    endpoint: str
    percent: float
    #: Whether the source address is replaced.
    masqueraded: bool
    #: The chains that a packet passes.
    chains: tuple[str, ...]
    #: Why the result is unknown.
    reason: str
    #: The name of the pod that is the endpoint, if it is known.
    pod: str = ""
    #: What connections that keep their destination are called, such as ``forwarded``; empty for the usual term.
    label: str = ""
    #: The clients whose source address is replaced, if that of others is not.
    masqueraded_from: str = ""
    #: The new source address, unless masquerading chooses it.
    source: str = ""
    #: Whether clients keep their endpoint.
    has_affinity: bool = False


class OtherNetwork(NamedTuple):
    """A network of the node whose hosts may have no route to a fixed source address."""

    source: str
    network: str
    #: The Services with endpoints there, as ``namespace/name``.
    services: tuple[str, ...]


class Change(NamedTuple):
    """Connections from one source to one destination that are treated differently."""

    #: The service port, such as ``default/web:http``; empty if the rules name none.
    service: str
    protocol: str
    destination: str
    source: str
    #: Values of ``Effect``.
    effects: tuple[str, ...]
    before: tuple[Outcome, ...]
    after: tuple[Outcome, ...]
    #: The change in one line.
    text: str
    #: What the change is listed under: the service port, a text such as ``floating IP 192.0.2.7``, or the destination.
    subject: str
    #: Whether connections fail that could work before.
    is_loss: bool = False
    #: Whether the destination is what no Service has of a range for Services.
    is_unused: bool = False
    #: The changed floating IPs, pools and blocked ranges that the connections come from or go to.
    entries: tuple[str, ...] = ()
    #: New source addresses that the node does not have.
    foreign_sources: tuple[str, ...] = ()
    family: str = ""
    #: Of a service's frontend: its addresses, of which a node port has none, its port, and a ``FrontendChange``.
    addresses: tuple[str, ...] = ()
    port: int = 0
    frontend: str = ""
    #: In a preview: those of the addresses and the port that the API server has yet to allocate.
    placeholders: tuple[str, ...] = ()
    #: A ``Failure`` if connections fail after the change, and the kinds of their clients.
    failure: str = ""
    failing_clients: tuple[str, ...] = ()
    #: What stops lost connections, or why they are not masqueraded.
    reason: str = ""
    #: The hosts in new pools that pods no longer reach.
    covered_hosts: str = ""
    #: What a range of Services cuts off: networks with a route, and other hosts with a tracked connection.
    routed_networks: str = ""
    tracked_hosts: str = ""
    #: Whether only such connections show the loss. They come and go, on any node.
    is_only_tracked: bool = False
    #: The ports of the node's own processes that no longer get the connections, such as ``22/tcp``.
    host_ports: tuple[str, ...] = ()
    #: Whether they lose them only at an address that a program such as keepalived may have added.
    is_at_added_address: bool = False
    #: The floating IP that the connections go to.
    floating_ip: str = ""
    #: Whether only processes on the node open them.
    is_only_from_node: bool = False
    #: The addresses of the node on which a node port opens or closes.
    node_addresses: tuple[str, ...] = ()
    #: The same if a rule stops the connections on one side; empty for all addresses of the node.
    stopped_addresses: tuple[str, ...] = ()
    #: The interfaces on which a filter ends or begins masquerading.
    interfaces: str = ""
    #: The networks in which the connections begin to use a fixed source address from another network.
    other_networks: tuple[OtherNetwork, ...] = ()
    #: A ``Restriction`` that kept the clients out before; usually empty.
    lifts: str = ""
    #: See ``row_key``.
    key: str = ""
    #: The fields that have other texts in the keys of plans and in exact names, each with that text.
    key_texts: tuple[tuple[str, Any], ...] = ()

    @property
    def for_keys(self) -> Change:
        """The change with the texts that identify it. They tell apart ranges that have the same text for people."""
        return self._replace(**dict(self.key_texts)) if self.key_texts else self

    @property
    def service_name(self) -> str:
        """The Service as ``namespace/name``; empty if there is none."""
        return self.service.partition(":")[0]

    @property
    def causes(self) -> tuple[str, ...]:
        """The subjects that the summary lists the change under, and by which users accept it."""
        return self.entries or (self.service_name or self.floating_ip or self.subject,)

    def after_move_of(self, floating_ips: Collection[str]) -> Change:
        """Return the change as the fleet sees it: a node loses nothing with floating IPs that another takes over."""
        is_moved = self.entries and all(entry in floating_ips for entry in self.entries)
        # A Service that has the same address loses its clients to the floating IP, wherever that comes from.
        was_served = any(old.endpoint for old in self.before) and self.failure != "displaced"
        return self._replace(is_loss=False) if is_moved and (was_served or self.is_at_added_address) else self


@dataclass(frozen=True)
class Traffic:
    """All changes for connections on a host. ``changes`` may have only the first ones."""

    count: int
    #: Number of changes by effect.
    effects: Mapping[str, int]
    changes: Sequence[Change]
    #: Says that there may be more changes, and why; empty if all connections were compared.
    unfinished: str = ""
    #: The number of losses that the result counts, but does not list. A gate must not pass with any.
    unlisted_losses: int = 0
    #: The losses, unknown effects, changes for floating IPs and changes with warnings that ``changes`` has no room for.
    unlisted: Sequence[Change] = ()

    @property
    def known_changes(self) -> list[Change]:
        """All changes that a verdict needs."""
        return [*self.changes, *self.unlisted]

    @property
    def gaps(self) -> list[str]:
        """Why there can be losses that ``known_changes`` lacks."""
        unlisted = "more connections are lost than a plan can list" if self.unlisted_losses else ""
        return [text for text in (self.unfinished, unlisted) if text]


def read_traffic(field: Mapping[str, Any]) -> Traffic:
    """Convert the field ``traffic`` of a module's result."""
    changes, unlisted = (list(map(read_change, field.get(key) or ())) for key in ("changes", "unlisted"))
    missing = max(0, int(field.get("losses") or 0) - sum(change.is_loss for change in (*changes, *unlisted)))
    return Traffic(int(field.get("count") or 0), dict(field.get("effects") or {}), changes, unfinished_of(field),
                   missing, unlisted)


def read_change(change: Mapping[str, Any]) -> Change:
    """Convert one of the field's ``changes``."""
    effects = tuple(change.get("effects") or ())
    service, protocol, text = (str(change.get(key) or "") for key in ("service", "protocol", "text"))
    destination, source = (str(change.get(key) or "any") for key in ("destination", "source"))
    before, after = (tuple(map(_read_outcome, change.get(key) or ())) for key in ("before", "after"))
    texts: dict[str, Any] = {key: str(change.get(key, "")) for key in (
        "family", "frontend", "failure", "covered_hosts", "floating_ip", "interfaces", "lifts", "reason",
        "routed_networks", "tracked_hosts")}
    other_networks = tuple(OtherNetwork(item["source"], item["network"], tuple(item["services"]))
                           for item in change.get("other_networks", ()))
    return Change(service, protocol, destination, source, effects, before, after, text, change["subject"],
                  is_loss=bool(change["loss"]), is_only_tracked=bool(change.get("only_tracked")),
                  is_unused=bool(change.get("unused")), entries=tuple(change.get("entries", ())),
                  foreign_sources=tuple(change.get("foreign_sources", ())), port=int(change.get("port", 0)),
                  failing_clients=tuple(change.get("failing_clients", ())),
                  addresses=tuple(change.get("addresses", ())), placeholders=tuple(change.get("placeholders", ())),
                  is_only_from_node=bool(change.get("only_from_node")), key=row_key(change),
                  host_ports=tuple(change.get("host_ports", ())), key_texts=tuple(change.get(KEY_TEXTS, {}).items()),
                  is_at_added_address=bool(change.get("at_added_address")),
                  stopped_addresses=tuple(change.get("stopped_addresses", ())),
                  node_addresses=tuple(change.get("node_addresses", ())), other_networks=other_networks, **texts)


def _read_outcome(entry: Mapping[str, Any]) -> Outcome:
    texts: dict[str, Any] = {key: str(entry.get(key) or "")
                             for key in ("endpoint", "reason", "pod", "label", "masqueraded_from", "source")}
    return Outcome(result=str(entry.get("result") or "unknown"), percent=float(entry.get("percent") or 0),
                   masqueraded=bool(entry.get("masqueraded")), chains=tuple(map(str, entry.get("chains") or ())),
                   has_affinity=bool(entry.get("affinity")), **texts)
