# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows each floating IP across all hosts: where it goes, and whether it is shown to work there."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Any, NamedTuple

from ....module_utils.announcements.link_answer import LinkAnswer
from ....module_utils.harms.connections import Change
from ....module_utils.own_table.key_changes import KeyChange, joined_keys, key_changes
from ....module_utils.own_table.mapping_keys import MappingKeys
from ....module_utils.reconcile.outlook_fields import FLOATING_IPS, MAPPING_KEYS
from ....module_utils.trace.compare.kinds import Failure, PodPlace
from ...common.cluster.saved_pods import noted_cluster_pods
from ...common.report.host_ranges import compact_hosts
from .evidence import HostEvidence


class Obstacle(NamedTuple):
    """Why connections to a floating IP are not shown to work."""

    text: str
    #: False if only the proof is missing.
    is_certain: bool = True


class _FleetIndex:
    """What all floating IPs need of the hosts. It is built once, so an address without changes visits no other host."""

    def __init__(self, hosts: Mapping[str, HostEvidence], failed: Collection[str]) -> None:
        self.hosts = hosts
        self.outlooks = {host: evidence.outlook for host, evidence in hosts.items() if evidence.outlook}
        #: The hosts without routes.
        self.unread = [*failed, *(host for host, evidence in hosts.items() if evidence.lacks_outlook)]
        #: The changes of connections from elsewhere, by address and host.
        self.changes: dict[str, dict[str, list[Change]]] = defaultdict(lambda: defaultdict(list))
        for host, evidence in hosts.items():
            for change in evidence.traffic.known_changes:
                if change.floating_ip and not change.is_only_from_node:
                    self.changes[change.floating_ip][host].append(change)
        self.link_answers: dict[str, dict[str, LinkAnswer]] = defaultdict(dict)
        for host, evidence in hosts.items():
            for answer in evidence.link_answers:
                self.link_answers[answer.address][host] = answer
        #: The pod by address and host.
        self.before: dict[str, dict[str, str]] = defaultdict(dict)
        self.after: dict[str, dict[str, str]] = defaultdict(dict)
        self.addresses: dict[str, None] = {}
        for host, outlook in self.outlooks.items():
            for pods, entries in ((self.before, outlook.before), (self.after, outlook.after)):
                for address, pod in entries.get(FLOATING_IPS, {}).items():
                    pods[address][host], self.addresses[address] = pod, None

    @cached_property
    def routes(self) -> dict[str, list[tuple[IPv4Network | IPv6Network, str]]]:
        """Network and gateway of the routes, by host."""
        return {host: [(ip_network(network, strict=False), gateway) for network, gateway in outlook.routes]
                for host, outlook in self.outlooks.items()}


class FleetFloatingIP:
    """One floating IP on all hosts."""

    def __init__(self, address: str, fleet: _FleetIndex) -> None:
        self.address, self._fleet, self._hosts, self._unread = address, fleet, fleet.hosts, fleet.unread
        self._outlooks, self._changes = fleet.outlooks, fleet.changes.get(address, {})
        #: The pod by host.
        self.before, self.after = fleet.before.get(address, {}), fleet.after.get(address, {})
        self.left = [host for host in self.before if host not in self.after]
        #: Whether its pod has left all these hosts, so that their rules have not served it any more.
        self.is_released = bool(self.left) and all(address in self._outlooks[host].released for host in self.left)
        self.joined = [host for host in self.after if host not in self.before]
        self.with_other_pod = [host for host, pod in self.after.items() if self.before.get(host, pod) != pod]

    @cached_property
    def keys(self) -> MappingKeys:
        """The keys that it will have."""
        return joined_keys(self._keys_in(self._outlooks[host].after) for host in self.after)

    @cached_property
    def with_other_keys(self) -> list[str]:
        """The hosts on which an edit changes its keys. An announcement also comes and goes with the pod."""
        return [host for host in {**self.before, **self.after}
                if self._keys_in(self._outlooks[host].before) != self._keys_in(self._outlooks[host].after)
                and "floating_ip" not in self._hosts[host].edits.with_same_lists]

    @property
    def with_new_source(self) -> list[str]:
        """The hosts on which an edit makes it the source of its pod."""
        return [host for host in self.with_other_keys if self._keys_in(self._outlooks[host].after).outgoing
                and not self._keys_in(self._outlooks[host].before).outgoing]

    @cached_property
    def changed_keys(self) -> list[KeyChange]:
        """The keys that an edit changes, unless the whole floating IP comes or goes."""
        if not (self.before and self.after and self.with_other_keys):
            return []
        old = joined_keys(self._keys_in(self._outlooks[host].before) for host in self.before)
        return list(key_changes(old, self.keys))

    def _keys_in(self, entries: Mapping[str, Mapping[str, str]]) -> MappingKeys:
        text = entries.get(MAPPING_KEYS, {}).get(self.address)
        return MappingKeys.from_text(text) if text else MappingKeys()

    @cached_property
    def unchecked(self) -> list[str]:
        """The hosts whose route to the address is unknown."""
        return [host for host, outlook in self._outlooks.items()
                if not (outlook.has_all_routes or host in self.before or host in self.after)]

    @property
    def is_taken_over(self) -> bool:
        """Whether it leaves a host, and another one is shown to deliver its connections."""
        return bool(self.left and self.after) and self.obstacle is None and not self.arrives_late

    @property
    def leaves_running_pod(self) -> bool:
        """Whether routes contradict the objects: they show a pod at its old address, and none at the new one."""
        return (any(self._place(host, self.before) == PodPlace.HERE for host in self.left)
                and all(self._place(host, self.after) == PodPlace.ABSENT for host in self.after))

    def pod_on(self, host: str) -> str:
        """Return name and address of the pod that it will lead to."""
        name = self._outlooks[host].pod_names.get(self.address)
        return f"{name} ({self.after[host]})" if name else self.after[host]

    @property
    def arrives_late(self) -> bool:
        """Whether a play removes it before the run has read a host that will have it."""
        return any(all(self._hosts[old].turn < self._hosts[new].turn for new in self.after) for old in self.left)

    @cached_property
    def obstacle(self) -> Obstacle | None:
        """The first reason against the hosts that will have the address; a certain one if there is any."""
        obstacles = [*filter(None, map(self._obstacle_on, self.after)), *self._misdirections()]
        if self.left and self._unread:
            obstacles.append(Obstacle(f"the addresses and routes of {compact_hosts(self._unread)} are unknown", False))
        if self.after and (self.left or self.joined) and self.unchecked:
            obstacles.append(Obstacle(f"the routes on {compact_hosts(self.unchecked)} are too many to check. Make sure "
                                      f"that they lead it to {next(iter(self.after))}", False))
        return min(obstacles, key=lambda obstacle: not obstacle.is_certain, default=None)

    @property
    def losing_pod(self) -> list[str]:
        """The hosts on which it could work, and now leads to an address without a pod."""
        return [host for host in self.with_other_pod if self._place(host, self.after) == PodPlace.ABSENT
                and self._place(host, self.before) != PodPlace.ABSENT]

    @property
    def displaced_nodes(self) -> list[str]:
        """The other hosts that have the address of a new floating IP. Its hosts and their pods no longer reach them."""
        if self.before:
            return []
        return [host for host, outlook in self._outlooks.items()
                if host not in self.after and self.address in outlook.addresses]

    @property
    def displaced_machines(self) -> dict[str, list[str]]:
        """The MACs of the machines that answer for the address of a new mapping, by the hosts that have asked.

        A host of the run can hold it for its clients, as with keepalived. An announcement has a check of its own.
        """
        if self.before or any(self.address in outlook.addresses for outlook in self._outlooks.values()):
            return {}
        answers = self._fleet.link_answers.get(self.address, {})
        own = {mac for answer in answers.values() for mac in answer.own_macs}
        return {host: macs for host, answer in answers.items()
                if host in self.joined and not answer.will_announce and not answer.old_nodes
                and "floating_ip" not in self._hosts[host].edits.with_same_lists
                and (macs := [mac for mac in answer.others or () if mac not in own])}

    @property
    def unconfirmed_pods(self) -> list[str]:
        """The addresses that replace its old pod, and of which nothing shows that a pod has them."""
        return [pod for host, pod in self.after.items() if self.before and pod not in self.before.values()
                and self._place(host, self.after) == PodPlace.UNKNOWN]

    @property
    def is_routed(self) -> bool:
        """Whether an announcement, or an address or a route of some host, leads it to a host that will have it."""
        if self.keys.announce:
            return True
        gateways = self._gateways
        return any(self.address in self._outlooks[host].addresses or "" in gateways.get(host, ())
                   or any(not others.isdisjoint(self._outlooks[host].addresses) for others in gateways.values())
                   for host in self.after)

    def _place(self, host: str, pods: Mapping[str, str]) -> str | None:
        return self._outlooks[host].pods.get(pods[host])

    def _obstacle_on(self, host: str) -> Obstacle | None:
        changes, place = self._changes.get(host, ()), self._place(host, self.after)
        failures = {change.failure for change in changes}
        if place == PodPlace.ABSENT or Failure.NO_POD in failures:
            return Obstacle(f"no pod on {host} has the address {self.after[host]}")
        if place == PodPlace.REMOTE or Failure.REMOTE_POD in failures:
            return Obstacle(f"its pod is not on {host}, so clients outside get no replies")
        return self._obstacle_in_rules(host, changes)

    def _obstacle_in_rules(self, host: str, changes: Sequence[Change]) -> Obstacle | None:
        is_delivered = any(outcome.endpoint for change in changes for outcome in change.after)
        # A process that loses its port is a loss of its own. The connections do reach the pod.
        others = [change for change in changes if not _only_displaces(change)]
        if is_delivered and not any(change.is_loss for change in others):
            return None
        if any(change.failure for change in others):
            return Obstacle(f"a rule on {host} stops the connections to its pod")
        if changes or self._hosts[host].gaps or host in self.joined:
            return Obstacle(f"nothing shows that {host} delivers the connections to its pod", False)
        # The host has had the address, and all its connections stay as they are.
        return None

    def _misdirections(self) -> Iterator[Obstacle]:
        """Yield what leads the address to a host that will not have its rules."""
        others = {host: outlook for host, outlook in self._outlooks.items() if host not in self.after}
        if owners := [host for host, outlook in others.items() if self.address in outlook.addresses]:
            yield Obstacle(f"it is an address of {compact_hosts(owners)}")
        for host, gateways in self._gateways.items():
            yield from (Obstacle(f"the route on {host} leads it to {other}") for other, outlook in others.items()
                        if not gateways.isdisjoint(outlook.addresses))

    @cached_property
    def _gateways(self) -> dict[str, set[str]]:
        """The gateways of the most specific route on each host. A route to a link has an empty one."""
        gateways, address = {}, ip_address(self.address)
        for host, routes in self._fleet.routes.items():
            matching = [(network.prefixlen, gateway) for network, gateway in routes if address in network]
            if matching and host not in self.unchecked:
                gateways[host] = {gateway for length, gateway in matching if length == max(matching)[0]}
        return gateways


def _only_displaces(change: Change) -> bool:
    return change.failure == Failure.DISPLACED and (
        change.is_at_added_address or any(outcome.endpoint for outcome in change.after))


def places_by_objects(places: Mapping[str, str], host: str, sent: Iterable[Mapping[str, Any]]) -> dict[str, str]:
    """Return ``pods`` of an outlook, with what the Pods show where routes do not. ``sent``: the modules' options."""
    result = dict(places)
    unknown = [address for address, place in places.items() if place == PodPlace.UNKNOWN]
    for options in sent if unknown else ():
        pods = noted_cluster_pods(str(options.get("cluster_sha256")))
        names = {host, options.get("node_name") or host, *(options.get("node_candidates") or ())}
        result.update(dict.fromkeys(pods.unused(unknown), PodPlace.ABSENT.value))
        result.update({address: PodPlace.HERE.value for address in unknown if pods.nodes.get(address) in names})
    return result


def fleet_floating_ips(hosts: Mapping[str, HostEvidence], failed: Collection[str]) -> list[FleetFloatingIP]:
    """Return each floating IP that a host has before or after the change. ``failed``: the hosts without evidence."""
    fleet = _FleetIndex(hosts, failed)
    return [FleetFloatingIP(address, fleet) for address in fleet.addresses]
