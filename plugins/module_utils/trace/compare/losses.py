# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a change is a loss: connections fail that could work before.

It judges the rules of one node. ``plugin_utils/change/judge/verdict.py`` joins the results of all nodes.

An example: a node has 192.0.2.11/24, a route to its pod 10.244.1.10, a blackhole for 10.244.1.0/24, and a route to
10.244.2.0/24 via 192.0.2.12. A change replaces the masqueraded pools 10.244.0.0/16 and 10.245.0.0/16 with the
masqueraded pools 10.244.0.0/16 and 192.0.0.0/16. These sets follow:

``unmasqueraded``
    10.245.0.0/16, which was masqueraded and no longer is.
``pooled``
    192.0.0.0/16, which was the outside and no longer is.
``_pod_clients``
    10.244.1.10, which has a route, and 10.245.0.0/16, whose masquerading ends. Without routes to pods: both old pools.
``_inside``
    All three pools without the node's network 192.0.2.0/24, and the nodes 192.0.2.11 and 192.0.2.12.
``_inside_endpoints``
    The same without the rest of 192.0.0.0/16: an endpoint there existed before the pool, so it is no pod.

``failing_parts`` divides the changed connections at the borders of these sets, and ``_failure`` judges each part twice:

=========== ============= ============= ================= ====
client      destination   before        after             loss
=========== ============= ============= ================= ====
10.244.1.10 192.0.2.50    masqueraded   ``UNMASQUERADED`` yes
10.244.1.10 192.0.2.12    masqueraded   reaches a node    no
10.245.0.7  203.0.113.9   masqueraded   ``UNMASQUERADED`` yes
=========== ============= ============= ================= ====

If the floating IP 198.51.100.10 led to 10.244.1.10, then 10.244.2.10 makes it a loss with ``REMOTE_POD``, and
10.244.1.111 one with ``NO_POD``. A new floating IP for these addresses is no loss, because its connections were
``UNSERVED`` before.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from itertools import product
from typing import NamedTuple

from ..model.ranges import ANY, Ranges, intersect, subtract, union
from ..model.rules import ACCEPT
from ..model.values import LOOPBACK
from .chosen_sources import Connections
from .claims import is_proxied
from .classes import Outcome, Shares
from .destinations import Destinations, is_translated
from .difference import TrafficChange
from .effects import STOPS, TOLERANCE, result_of
from .frontends import has_own_rule, has_proxy_rules, node_port_addresses
from .kinds import Failure
from .outcomes import foreign_address
from .pools import ALL_HOSTS, MASQUERADED_POOLS, Pools, set_members
from .source_changes import ChosenParts, SourceChanges
from .traffic import RulesChange

#: With these, requests do not arrive. The others can work if the network has more routes, or if a pod starts.
_CERTAIN = (Failure.STOPPED, Failure.UNSERVED)
_PROBABLE = (*_CERTAIN, Failure.UNMASQUERADED, Failure.REMOTE_POD, Failure.NO_POD)
#: The share of the connections by failure, and by the foreign source that causes it.
_Failures = Mapping[tuple[Failure, Ranges], float]


class Part(NamedTuple):
    """Some connections of a change, which fail after it."""

    clients: Ranges
    #: Their destinations. Without masquerading, these are the hosts that do not answer.
    hosts: Ranges
    failure: Failure
    #: Whether more of them fail than before.
    is_loss: bool
    #: The egress entry or the floating IP, if they lose the source that it chooses, or fail because of it.
    entry: str = ""


class LossJudge:
    """Judges the changes of one address family."""

    def __init__(self, rules: RulesChange, destinations: Destinations) -> None:
        self._rules, self._destinations, self._around = rules, destinations, rules.surroundings
        self._old, self._new = (rules.pools or Pools.of(side) for side in (rules.before, rules.after))
        #: The addresses that are no longer masqueraded, and those that are no longer outside the pools.
        self.unmasqueraded = subtract(self._old.masqueraded, self._new.masqueraded)
        self.pooled = subtract(self._new.all, self._old.all)
        self.sources = SourceChanges(rules)

    def chosen_parts(self, change: TrafficChange) -> ChosenParts:
        """Divide the connections of a change by whether an entry chooses their source."""
        connections = Connections(change.who.packets.source, change.who.packets.destination)
        if is_translated(change) or any(result_of(outcome) in STOPS for outcome in (*change.before, *change.after)):
            return ChosenParts([connections])
        return self.sources.divided(connections)

    def failing_parts(self, change: TrafficChange, service: str) -> Iterator[Part]:
        """Yield the connections that fail after a change. ``service``: the one that they are about, if any."""
        if self._is_to_left_address(change) or not subtract(change.who.packets.destination, self._around.released):
            return
        chosen = self.chosen_parts(change)
        yield from (Part(*lost, Failure.OTHER_SOURCE, True, entry) for entry, lost in chosen.lost)
        for connections in chosen.others:
            yield from self._failing_among(connections, change, service)
        for entry, connections in chosen.kept:
            yield from (part._replace(entry=entry) for part in self._failing_among(connections, change, service))

    def _failing_among(self, connections: Connections, change: TrafficChange, service: str) -> Iterator[Part]:
        packets, is_frontend = change.who.packets, bool(service) or is_translated(change)
        # Within each of these parts, all clients and all destinations are treated alike.
        clients = _divided(connections.sources, self._pod_clients, self._old.masqueraded, self._new.masqueraded,
                           self._inside)
        destinations = [connections.destinations] if is_frontend else _divided(
            connections.destinations, self._destinations.without_hosts, self._inside)
        for sources, addresses in product(clients, destinations):
            path = _Path(sources, addresses, is_frontend, change.from_node, is_proxied(self._rules, packets))
            before, after = (self._failures(shares, path, pools)
                             for shares, pools in ((change.before, self._old), (change.after, self._new)))
            if after:
                lost = None if self._is_unused(change, addresses) else _grown(before, after)
                failure = lost or max(after, key=after.__getitem__)[0]
                endpoints = subtract(union(outcome.address for outcome in change.after), self._inside_endpoints)
                hosts = endpoints if failure == Failure.UNMASQUERADED and endpoints else addresses
                yield Part(sources, hosts, failure, lost is not None)

    def new_sources(self, change: TrafficChange) -> list[tuple[Ranges, str]]:
        """Return the hosts outside the cluster that will see another source of pods, each with its ``new_source``."""
        packets, rules = change.who.packets, self._rules
        old = {outcome.address: outcome.new_source for outcome in change.before if outcome.verdict == ACCEPT}
        changed = [outcome for outcome in change.after
                   if outcome.verdict == ACCEPT and old.get(outcome.address, outcome.new_source) != outcome.new_source]
        if change.from_node or not changed:
            return []
        # The pods of a new pool have no connections yet, and its range may still have other hosts.
        pods = self._old.all or union([rules.addresses.pods, self._around.own_pods])
        pods = union([pods, self._around.own_pods, self._bridged_pods])
        if not intersect(packets.source, pods):
            return []
        # Without any pool, nothing tells the routes to other nodes' pods from those to servers.
        remote = intersect(self._around.remote, self._new.all or ANY)
        inside = union([subtract(self._inside, self.pooled), pods, rules.before.local,
                        self._destinations.without_hosts, () if self._old.all else remote])
        return [(hosts, outcome.new_source) for outcome in changed
                if (hosts := subtract(outcome.address or packets.destination, inside))]

    @cached_property
    def _bridged_pods(self) -> Ranges:
        """The part of the new pools that is on the node's inner links. Pods on a bridge have no routes of their own."""
        around = self._around
        return subtract(intersect(self.pooled, around.on_links(self._rules.before.local)), around.networks)

    def _is_to_left_address(self, change: TrafficChange) -> bool:
        """Return whether these are node ports of an address that has left. Its new owner gets the connections."""
        packets = change.who.packets
        if subtract(packets.destination, self._left_addresses) or not is_translated(change):
            return False
        return not any(has_own_rule(rules, packets) for rules in (self._rules.before, self._rules.after))

    @cached_property
    def _left_addresses(self) -> Ranges:
        """The addresses that lose their node ports, and that the node is known not to have."""
        before, after = self._rules.before, self._rules.after
        if not subtract(before.local, LOOPBACK[before.family]):
            return ()
        in_use = union([before.local, node_port_addresses(after), self._destinations.floating_ips])
        return subtract(node_port_addresses(before), in_use)

    def _is_unused(self, change: TrafficChange, addresses: Ranges) -> bool:
        """Return whether connections could not work, because the node gets its first rules for Services.

        Such a node has nothing to lose, except what its pods could reach without Services.
        """
        if not self._gets_first_rules or any(outcome.address for outcome in change.before):
            return False
        if intersect(addresses, self._destinations.tracked_hosts):
            return False
        frontends = union([self._rules.before.local, self._destinations.of_services])
        if not (self._around.own_pods or self._old.all) or not subtract(addresses, frontends):
            return True
        return not intersect(addresses, self._inside) and not any(outcome.new_source for outcome in change.before)

    @cached_property
    def _gets_first_rules(self) -> bool:
        return not has_proxy_rules(self._rules.before) and has_proxy_rules(self._rules.after)

    def _failures(self, shares: Shares, path: _Path, pools: Pools) -> _Failures:
        failures: dict[tuple[Failure, Ranges], float] = defaultdict(float)
        for outcome, share in shares.items():
            if failure := self._failure(outcome, path, pools):
                source = foreign_address(self._rules.before, outcome.new_source, self._rules.after)
                failures[failure, source if failure == Failure.FOREIGN_SOURCE else ()] += share
        return failures

    def _failure(self, outcome: Outcome, path: _Path, pools: Pools) -> Failure | None:
        """Return why connections with this outcome fail; None if they can work, or if that is unknown."""
        if outcome.verdict != ACCEPT:
            return Failure.STOPPED if result_of(outcome) in STOPS else None
        if not outcome.address and path.is_proxied:
            return self._failure_at_balancer(outcome, path, pools)
        if not outcome.address and (path.is_frontend or intersect(path.addresses, self._destinations.without_hosts)):
            return Failure.UNSERVED
        if intersect(path.addresses, self._destinations.floating_ips) and subtract(
                intersect(outcome.address, self._around.without_pods), self._rules.before.local):
            return Failure.NO_POD
        return self._failure_of_replies(outcome, path, pools)

    def _failure_at_balancer(self, outcome: Outcome, path: _Path, pools: Pools) -> Failure | None:
        """A load balancer is a host like any other. Only pools show which pods need masquerading to reach it."""
        is_masqueraded_elsewhere = not self._has_rules_of_calico and intersect(path.sources, pools.masqueraded)
        if not outcome.new_source and (not pools.all or is_masqueraded_elsewhere):
            return None
        return self._failure_of_replies(outcome, path, pools)

    def _failure_of_replies(self, outcome: Outcome, path: _Path, pools: Pools) -> Failure | None:
        if outcome.new_source:
            # A pod that connects to its own floating IP gets that address as its source.
            is_foreign = outcome.address != path.sources and foreign_address(
                self._rules.before, outcome.new_source, self._rules.after)
            return Failure.FOREIGN_SOURCE if is_foreign and self._has_clients(path) else None
        if path.from_node:
            return None
        if self._has_clients(path) and self._lacks_masquerading(outcome, path, pools):
            return Failure.UNMASQUERADED
        return Failure.REMOTE_POD if self._bypasses_node(outcome, path) else None

    def _has_clients(self, path: _Path) -> bool:
        """Return whether the sources are known to open such connections. Without pools, all sources can."""
        # The node reaches other hosts with its addresses in their networks, and not with that of a tunnel.
        return bool(intersect(path.sources, self._around.networks if path.from_node else self._pod_clients))

    def _lacks_masquerading(self, outcome: Outcome, path: _Path, pools: Pools) -> bool:
        """Return whether pods, whose source is kept, reach a host that is neither a pod nor a node."""
        if not outcome.address:
            return not intersect(path.addresses, self._inside)
        if not self._old.all or intersect(outcome.address, self._inside_endpoints):
            return False
        if self._has_rules_of_calico:
            return True
        return not intersect(path.sources, pools.masqueraded) or bool(intersect(outcome.address, pools.all))

    @cached_property
    def _has_rules_of_calico(self) -> bool:
        """Whether the compared rules are those that masquerade. If they are in another table, only the sets tell."""
        return any(MASQUERADED_POOLS[0] in rule for rules in (self._rules.before, self._rules.after)
                   for model in rules.models.values() for texts in model.chains.values() for rule in texts)

    def _bypasses_node(self, outcome: Outcome, path: _Path) -> bool:
        """Return whether a floating IP leads clients outside the cluster to a pod on another node."""
        return bool(intersect(path.addresses, self._destinations.floating_ips)
                    and intersect(outcome.address, self._around.remote) and not intersect(path.sources, self._inside))

    @cached_property
    def _pod_clients(self) -> Ranges:
        """The pods that can connect through this node.

        A pool whose masquerading ends counts as having pods, unless it is known to be empty.
        """
        if not self._old.all and not self._new.all:
            return ANY
        pools = self.unmasqueraded if self._around.own_pods else self._old.all
        return union([self._around.own_pods, subtract(self._pods_among(pools), self._around.empty_pools)])

    @cached_property
    def _inside(self) -> Ranges:
        """The addresses of pods and nodes, as far as they are known. They have routes to all pods."""
        rules = self._rules
        pods = union([self._old.all, self._new.all, rules.addresses.pods])
        return union([self._pods_among(pods), self._around.own_pods, self._around.peers(pods), rules.before.local,
                      *set_members((rules.before, rules.after), ALL_HOSTS)])

    @cached_property
    def _inside_endpoints(self) -> Ranges:
        """The same for endpoints. They exist, so one in a new pool is a pod only if a route shows that."""
        if not self._around.peers(self._old.all):
            # This node does not have the routes to other pods.
            return self._inside
        known = union([self._around.remote, self._around.own_pods, self._rules.addresses.pods,
                       self._around.peers(self._old.all), self._rules.before.local])
        return subtract(self._inside, subtract(self.pooled, known))

    def _pods_among(self, pools: Ranges) -> Ranges:
        """Return pools without the node's networks. Pods are in such a network only if an old pool is a part of it."""
        networks = self._around.networks
        is_shared = intersect(self._old.all, networks) and not intersect(self._old.all, intersect(
            networks, self._rules.before.local))
        return subtract(pools, subtract(networks, self._old.all) if is_shared else networks)


class _Path(NamedTuple):
    """Connections that are judged together."""

    sources: Ranges
    addresses: Ranges
    #: Whether the addresses are those of a Service or a floating IP.
    is_frontend: bool
    from_node: bool
    #: Whether a load balancer has the addresses, and passes the connections on to a node port.
    is_proxied: bool


def _divided(addresses: Ranges, *sets: Ranges) -> list[Ranges]:
    """Return parts of the addresses, of which each is wholly within or wholly outside each of the sets."""
    parts = [addresses]
    for other in sets:
        parts = [half for part in parts for half in (intersect(part, other), subtract(part, other)) if half]
    return parts


def _grown(before: _Failures, after: _Failures) -> Failure | None:
    """Return the failure that connections get which could work before.

    The network may route the addresses of pods, or a foreign source. So connections with these failures are lost when
    a rule stops them, and those with a foreign source also when they get another one.
    """
    levels: list[list[tuple[Failure, Ranges]]] = [[(failure, ()) for failure in failures]
                                                  for failures in (_CERTAIN, _PROBABLE)]
    levels += [[*levels[1], key] for key in after if key[0] == Failure.FOREIGN_SOURCE]
    for keys in levels:
        growth = {key: after.get(key, 0) - before.get(key, 0) for key in keys}
        if sum(growth.values()) > TOLERANCE:
            return max(growth, key=growth.__getitem__)[0]
    return None
