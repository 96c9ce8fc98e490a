# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The step of the modules with an own part that finds what is inside the cluster, and checks that it is enough.

The option ``run_addresses`` has what only the controller knows:

==============  =====================================================================================================
``hosts``       the networks of pods and the addresses of the hosts that this run has read, by their names
``unread``      the other hosts of the play, such as those beyond ``--limit``, with their addresses in the inventory
``exported``    the hosts that are Nodes of the export and were not read. They are not among ``unread``
``inventory``   the names of all further hosts. One that an earlier play had stays a node until it leaves the inventory
``own``         the name of this host
``may_lack``    true if unknown nodes are no error: another look follows, or containers stand in for some hosts
``pods``        the addresses of some exported pods
==============  =====================================================================================================

If the objects have Nodes, only ``ingress_filter`` gets hosts: the Nodes, whose status lacks their further
addresses, and those that have not joined yet. See ``other_nodes.py`` for the nodes that a filter has besides.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple, TypeVar

from ..cluster.inside import AS_NODE, LISTED, ClusterAddresses, FoundInside, addresses_by_node, unknown_pods_error
from ..cluster.kinds import kinds_read, missing_kinds
from ..netfilter.nftables.own_table import inner_addresses
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.host import PROGRAMS
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, EarlierRuns
from ..reconcile.owner import is_followed_node
from ..state_dir import StateDir
from .host_addresses import shown_addresses
from .links import HostShown
from .networks import POOLS, NodeNetworks, PodEvidence, covers, local_pods
from .other_nodes import OtherNodes
from .peers import PodNetworks
from .programs import read_nat_addresses

_NODE, _POOL = "Node", "IPPool"
#: The options of either module.
_Options = TypeVar("_Options", bound=Any)


class SourceEntry(NamedTuple):
    """An entry that chooses the source of connections."""

    #: For messages.
    place: str
    families: Sequence[str]
    #: The key ``to``; empty for all that is outside the cluster.
    destinations: Sequence[str] = ()
    #: False if it needs no network of pods while the run knows no pod.
    needs_network: bool = True
    #: True for the entries of ``ingress_filter``. They choose no source, but keep out the pods that are unknown.
    is_filter: bool = False
    #: The key ``from``, if it is a network.
    network: str = ""


def shown_by_host(node: NodeState) -> HostShown:
    """Return what a node tells the other hosts of its play. Raises ``NetfilterError``."""
    networks = [network for family in node.families()
                for of_source in NodeNetworks(node, family, PodEvidence()).by_source({}).values()
                for network in of_source]
    shown = shown_addresses(node)
    return HostShown(sorted(networks), shown.nodes, sorted(read_nat_addresses(node).union(shown.further)))


def with_inside(module: str, detection: Detection[_Options], context: RunContext, earlier: EarlierRuns,
                entries: Sequence[SourceEntry]) -> Detection[_Options]:
    """Return a detection whose options have the field ``inside``. Raises ``ValueError`` and ``NetfilterError``."""
    managed = detection.params.families_on(context.node)
    entries = [entry._replace(families=families) for entry in entries
               if (families := [family for family in entry.families if family in managed])]
    if not entries:
        return detection
    search = _Search(module, detection, context, FoundInside.from_kept(earlier.params), entries)
    if context.repeats_last_run:
        return replace(detection, params=replace(detection.params, inside=search.of_last_run()))
    found = search.for_audit() if context.only_compares else search.found
    inside = ClusterAddresses.of(detection.objects or (), detection.params.pod_networks, found)
    problem = next(filter(None, (_problem(entry, inside, search.pods) for entry in entries)), "")
    detection = replace(detection, params=replace(detection.params, inside=found))
    if context.only_compares:
        return replace(detection, warnings=[*detection.warnings, *filter(None, [problem])])
    if problem or search.unknown_nodes:
        raise ValueError(problem or f"{entries[0].place}: {search.unknown_nodes}")
    return replace(detection, warnings=[*detection.warnings, *search.warnings(entries)])


def _problem(entry: SourceEntry, inside: ClusterAddresses, pods: Sequence[Sequence[str]]) -> str:
    """Return why an entry may translate connections to pods. A pod can have further addresses in other networks."""
    # An entry without an address has both families, also in a cluster that has only one.
    known = [family for family in entry.families if inside.in_family(family).pods]
    for family in known or entry.families:
        for pod in pods:
            addresses = [address for address in pod if family_of(address) == family]
            if addresses and not any(map(inside.has_pod, addresses)):
                return str(unknown_pods_error(entry.place, family, addresses[0], entry.is_filter))
    return str(unknown_pods_error(entry.place, entry.families[0])) if entry.needs_network and not known else ""


def _without_networks(host: ClusterAddresses, known: Sequence[str]) -> ClusterAddresses:
    return host._replace(pods=[network for network in host.pods if not covers(known, network)])


class _Search:
    """The search of one run."""

    def __init__(self, module: str, detection: Detection[Any], context: RunContext, kept: FoundInside | None,
                 entries: Sequence[SourceEntry]) -> None:
        self._module, self._options, self._node, self._kept = module, detection.params, context.node, kept
        self._objects, self._of_run = detection.objects or (), self._options.run_addresses or {}
        self._families = sorted({family for entry in entries for family in entry.families})
        self._given = ClusterAddresses.of((), self._options.pod_networks).pods
        #: The addresses of each pod that the run knows.
        self.pods = [*local_pods(self._node), *([address] for address in self._of_run.get("pods", ()))]
        has_nodes = not missing_kinds(self._objects, [_NODE])
        kinds = sorted(kinds_read(self._objects) & {_POOL})
        self._is_filter, self._exported = entries[0].is_filter, addresses_by_node(self._objects)
        hosts = {} if has_nodes and not self._is_filter else self._hosts()
        nodes = ClusterAddresses.of(self._objects).joined(hosts.values()).nodes
        evidence = PodEvidence(self._objects, self._given, nodes, self._of_run.get("pods", ()),
                               [entry.network for entry in entries if entry.network])
        self._by_family = {family: NodeNetworks(self._node, family, evidence) for family in self._families}
        networks = self._networks()
        own = ClusterAddresses.of(self._objects, self._given, FoundInside(networks)).pods
        hosts = {name: _without_networks(host, own) for name, host in hosts.items()}
        #: Why a filter may keep out a node; empty if it does not.
        self.unknown_nodes = ""
        whole = ClusterAddresses(own).joined(hosts.values()).pods
        subnets = self._subnets_in(whole)
        if self._is_filter and "unread" in self._of_run:
            hosts = self._with_other_nodes(hosts, own, PodNetworks(whole, subnets))
        self.found = FoundInside(networks, hosts, [*kinds, _NODE] if has_nodes else kinds, subnets=subnets)

    def _subnets_in(self, networks: Sequence[str]) -> list[str]:
        return sorted(subnet for of_family in self._by_family.values() for subnet in of_family.subnets_in(networks))

    def _networks(self) -> dict[str, list[str]]:
        networks: dict[str, list[str]] = {}
        for of_family in self._by_family.values():
            for source, texts in of_family.by_source(self._kept.networks if self._kept else {}).items():
                if texts:
                    networks.setdefault(source, []).extend(texts)
        # Healing adds pools, and a run must not store them in another order.
        return {source: sorted(texts) if source == POOLS else texts for source, texts in networks.items()}

    def _hosts(self) -> dict[str, ClusterAddresses]:
        """Return the hosts of the play. One that this run has not read stays as it was."""
        if "unread" not in self._of_run:
            return dict(self._kept.hosts if self._kept else {})
        unread: Mapping[str, Sequence[str]] = self._of_run["unread"]
        hosts = self._kept_hosts()
        for name, (networks, addresses) in self._of_run["hosts"].items():
            hosts[name] = ClusterAddresses(networks or hosts.get(name, ClusterAddresses()).pods, addresses)
            hosts.pop(LISTED + name, None)
        prefix = LISTED if self._is_filter else ""
        hosts.update({prefix + name: ClusterAddresses((), addresses)
                      for name, addresses in unread.items() if addresses and name not in hosts})
        lacks_others = unread.keys() - {self._of_run.get("own")} if self._is_filter else unread
        if lacks_others and not (self._kept or self._options.remember):
            # Only the rules remember what earlier runs have read.
            hosts[""] = self._written()
        return hosts

    def _kept_hosts(self) -> dict[str, ClusterAddresses]:
        """Return the hosts of the last run that are still nodes, by their names in the inventory."""
        earlier = self._kept.present_hosts(set().union(*self._exported)) if self._kept else {}
        staying = set().union(*(self._of_run.get(key, ()) for key in ("hosts", "unread", "exported", "inventory")))
        return {name.removeprefix(AS_NODE): host for name, host in earlier.items()
                if name.removeprefix(AS_NODE).removeprefix(LISTED) in staying
                or (self._exported and name.startswith(AS_NODE))}

    def _with_other_nodes(self, hosts: Mapping[str, ClusterAddresses], own: Sequence[str],
                          pods: PodNetworks) -> dict[str, ClusterAddresses]:
        """Return the hosts of a filter, and set ``unknown_nodes``. ``own``: the networks that this node shows."""
        others = OtherNodes(self._node, self._of_run, hosts, pods, self._exported, self._families)
        routed = others.routed_hosts(self._kept.hosts if self._kept else {})
        if not self._of_run.get("may_lack"):
            self.unknown_nodes = others.problem(
                routed, [entry["allow"] for entry in self._options.entries],
                any(networks.of_whole_cluster(own) for networks in self._by_family.values()))
        of_nodes = set().union(*self._exported)
        joined = [name for name, host in hosts.items()
                  if name and not name.startswith(LISTED) and of_nodes.intersection(host.nodes)]
        return {**routed, **{AS_NODE + name: hosts[name]._replace(pods=()) for name in joined},
                **{name: hosts[name] for name in hosts.keys() - joined}}

    def _written(self) -> ClusterAddresses:
        return ClusterAddresses().joined(ClusterAddresses(*inner_addresses(self._node.own_table(family), self._module))
                                         for family in self._families)

    def of_last_run(self) -> FoundInside:
        """Return what the last run has found. If that was not kept, only its rules show it."""
        if self._kept:
            return self._kept
        written = self._written()
        return self.found._replace(audited=written) if any(written) else self.found

    def for_audit(self) -> FoundInside:
        """Return the answer with which an audit compares the rules. It often has other input than the write.

        The rules must have what the write could know, and each further network that has a pod. They may also have what
        only one of the two knows.
        """
        kept, found = self._kept, self.found
        unread = set(found.kinds).difference(kept.kinds if kept else [_NODE])
        of_write = [item for item in self._objects if item.get("kind") not in unread]
        required = ClusterAddresses.of(of_write, self._given,
                                       found._replace(hosts=kept.hosts) if kept and _NODE in unread else found)
        current, written = ClusterAddresses.of(self._objects, self._given, found), self._written()
        strays = [address for pod in self.pods if not any(map(required.has_pod, pod)) for address in pod]
        with_strays = [network for network in current.pods if any(covers([network], address) for address in strays)]
        if self._knows_input_of_write():
            allowed = current.joined([ClusterAddresses.of((), (), kept)])
            written = ClusterAddresses([network for network in written.pods if covers(allowed.pods, network)],
                                       sorted(set(written.nodes).intersection(allowed.nodes)))
        return found._replace(audited=required.joined([written, ClusterAddresses(with_strays)]))

    def _knows_input_of_write(self) -> bool:
        if self._kept:
            return set(self._kept.kinds) <= set(self.found.kinds)
        # Saved files do not show whose rules they have.
        return _NODE in self.found.kinds and self._node.has(PROGRAMS)

    def warnings(self, entries: Iterable[SourceEntry]) -> list[str]:
        """Return a warning if the pods of a new node would count as outside."""
        if _NODE in self.found.kinds and is_followed_node(StateDir(self._options.state_dir)):
            return []
        own = ClusterAddresses.of(self._objects, self._given, self.found._replace(hosts={}, subnets=()))
        # A filter needs a run for each new node anyway.
        for entry in (entry for entry in entries if not entry.is_filter):
            for family in entry.families:
                networks = own.in_family(family).pods
                reaches_pods = not entry.destinations or any(covers(entry.destinations, text) for text in networks)
                if networks and reaches_pods and not self._by_family[family].of_whole_cluster(networks):
                    return [f"{entry.place}: only the {family} networks of single nodes are known. Connections to the "
                            "pods of any other node, such as a new one, get this source until the next run. Set "
                            "pod_networks to the network of all pods"]
        return []
