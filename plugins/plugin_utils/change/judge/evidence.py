# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a verdict knows about one host. Nothing in it is shortened for display."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ....module_utils.announcements.link_answer import LINK_ANSWERS, LinkAnswer
from ....module_utils.detectors.pooled_addresses import PooledAddress
from ....module_utils.expectations.results import EXPECTED, TRIABLE, NodePaths, from_json
from ....module_utils.felix.effects.records import EFFECTS, NodeEffects
from ....module_utils.harms.connections import Traffic
from ....module_utils.harms.gate import Gate, GatedHost
from ....module_utils.harms.harm import Harm
from ....module_utils.harms.shown_losses import ShownLosses
from ....module_utils.harms.ways import WayRow
from ....module_utils.reconcile.outlook_fields import FLOATING_IPS
from ....module_utils.trace.compare.traffic import TrafficEffects
from ...common.report.groups import ModuleResult
from ...common.report.results import error_of
from .node_traffic import total_traffic
from .run_edits import RunEdits

_OF_NODE_PORTS = ("nodeport_addresses", "localhost_nodeports")
#: The key of ``HostMappings`` in an outlook. The controller adds it.
MAPPINGS = "mappings"
#: The same for the fields of each ``PooledAddress``.
POOLED_ADDRESSES = "pooled_addresses"


class HostMappings(NamedTuple):
    """The mappings that the inventory gives one host, whether or not they lead to a rule."""

    #: The name of its Node; empty if it is unknown.
    node: str = ""
    #: All their floating IPs.
    addresses: frozenset[str] = frozenset()
    #: Pod and Node by floating IP, for those that name a pod which runs on another Node.
    elsewhere: Mapping[str, Sequence[str]] = {}


class Outlook(NamedTuple):
    """What ``review/outlook.py`` returns about one host, besides the effects on traffic."""

    #: The value of each entry, by kind.
    before: Mapping[str, Mapping[str, str]]
    after: Mapping[str, Mapping[str, str]]
    addresses: Sequence[str]
    #: Network and gateway.
    routes: Sequence[Sequence[str]]
    #: False if the host has too many, and has returned only the routes of its own floating IPs.
    has_all_routes: bool
    #: The networks that kube-proxy treats as those of pods. Only a host that gets a new pool returns them.
    cluster_cidrs: Sequence[str]
    #: The ``PodPlace`` of each address that a floating IP leads to. A preview has none.
    pods: Mapping[str, str]
    #: Its addresses in networks with other hosts. Only a host that gets a new pool returns them.
    uplink_addresses: Sequence[str]
    #: The floating IPs that lose their rule because their pod has left the host.
    released: Sequence[str] = ()
    #: The pod that each floating IP will lead to, as far as it is known. The controller adds them.
    pod_names: Mapping[str, str] = {}

    def changes(self, kind: str) -> Iterator[tuple[str, str | None, str | None]]:
        """Yield each entry that changes, with its old and new value. None stands for no entry."""
        old, new = self.before.get(kind, {}), self.after.get(kind, {})
        return ((entry, old.get(entry), new.get(entry)) for entry in {**old, **new} if old.get(entry) != new.get(entry))


class JointResult(NamedTuple):
    """The result of ``review/outlook.py``: what concerns all modules of a node. None stands for not read."""

    traffic: TrafficEffects | None = None
    outlook: Outlook | None = None
    paths: NodePaths | None = None
    error: str = ""
    #: See ``TRIABLE``. Only a node that is about to be written counts them.
    triable: int = 0
    effects: NodeEffects = NodeEffects()
    mappings: HostMappings | None = None
    #: Whether the run moves a rule within a built-in chain.
    moves_jump: bool = False
    link_answers: Sequence[LinkAnswer] = ()
    pooled_addresses: Sequence[PooledAddress] = ()

    @classmethod
    def of(cls, result: Mapping[str, Any]) -> JointResult:
        """Parse the answer of a node."""
        outlook = Outlook(*(result[name] for name in Outlook._fields)) if "after" in result else None
        paths = from_json(result[EXPECTED]) if EXPECTED in result else None
        effects = NodeEffects.from_text(result[EFFECTS]) if EFFECTS in result else NodeEffects()
        mappings = None
        if MAPPINGS in result:
            node, addresses, elsewhere = result[MAPPINGS]
            mappings = HostMappings(node, frozenset(addresses), elsewhere)
        return cls(result.get("traffic"), outlook, paths, error_of(result), result.get(TRIABLE, 0), effects, mappings,
                   bool(result.get("moves_jump")), [LinkAnswer(*fields) for fields in result.get(LINK_ANSWERS, ())],
                   [PooledAddress(*fields) for fields in result.get(POOLED_ADDRESSES, ())])


class HostEvidence(NamedTuple):
    """The changes of one host, and what it demands of them."""

    gate: Gate
    traffic: Traffic
    #: Why the host can have losses that ``traffic`` lacks.
    gaps: Sequence[str] = ()
    #: None if the host has only kube-proxy's rules, or if it ``lacks_outlook``.
    outlook: Outlook | None = None
    lacks_outlook: bool = False
    #: ``GatedHost`` describes these two.
    shown: ShownLosses | None = None
    node_port_options: str = ""
    #: Its part in the connections of expectations.
    paths: NodePaths | None = None
    is_retired: bool = False
    #: Those of its modules and its sysctls.
    harms: Sequence[Harm] = ()
    #: A real run writes the hosts with a lower number before it reads this one.
    turn: int = 0
    #: What its pools, floating IPs and blocked ranges do to packets; empty if it has not traced them.
    effects: NodeEffects = NodeEffects()
    #: None if they are unknown.
    mappings: HostMappings | None = None
    edits: RunEdits = RunEdits()
    #: Who answers ARP or neighbour discovery for its floating IPs.
    link_answers: Sequence[LinkAnswer] = ()
    #: The modules that were not compared, and that no run can write, because kube-proxy runs in another mode.
    unwritable: Sequence[str] = ()
    #: Its floating IPs that a pod can get.
    pooled_addresses: Sequence[PooledAddress] = ()
    way_rows: Sequence[WayRow] = ()
    #: Its new ingress entries that have a way in.
    protecting_entries: Collection[str] = ()

    @property
    def floating_ips(self) -> Collection[str]:
        """The addresses that the host has before the change."""
        return self.outlook.before.get(FLOATING_IPS, ()) if self.outlook else ()

    @property
    def gated(self) -> GatedHost:
        """What the gate needs to know of the host."""
        return GatedHost(self.gate, self.shown, self.node_port_options, self.is_retired, self.floating_ips)

    @classmethod
    def of(cls, modules: Sequence[ModuleResult], joint: JointResult, shown: ShownLosses | None = None) -> HostEvidence:
        """Return the evidence in the results of the modules in check mode, and in that of the outlook."""
        gate = Gate.of_modules({module.name: module.refused_effects for module in modules},
                               list(dict.fromkeys(name for module in modules for name in module.accepted)))
        traffic = total_traffic(joint.traffic, [module.traffic for module in modules])
        node_port_options = " ".join(f"{change['name']}={json.dumps(change['after'])}" for module in modules
                                     for change in module.option_changes if change["name"] in _OF_NODE_PORTS)
        return cls(gate, traffic, list(_gaps(modules, joint, traffic)), joint.outlook, bool(joint.error), shown,
                   node_port_options, joint.paths, is_retired(modules),
                   [harm for module in modules for harm in module.harms],
                   effects=joint.effects, mappings=_mappings(modules, joint), edits=RunEdits.of(modules),
                   link_answers=joint.link_answers, pooled_addresses=joint.pooled_addresses,
                   way_rows=_way_rows(modules), protecting_entries=_protecting_entries(modules),
                   unwritable=[module.name for module in modules if module.has_obstacle and not module.is_compared])


def _way_rows(modules: Sequence[ModuleResult]) -> list[WayRow]:
    return [row for module in modules for row in module.way_rows]


def _protecting_entries(modules: Sequence[ModuleResult]) -> list[str]:
    return [edit["entry"] for module in modules for edit in module.ingress_edits if edit.get("protects")]


def _mappings(modules: Sequence[ModuleResult], joint: JointResult) -> HostMappings | None:
    if any(module.name == "floating_ip" for module in modules):
        return joint.mappings
    return joint.mappings or HostMappings()


def is_retired(modules: Sequence[ModuleResult]) -> bool:
    """Return whether a run removes the rules of a node's Services, and those of all other modules that it has."""
    return all(module.removes_all for module in modules) and any(
        module.name == "kube_nat_chains" and module.plan_sha256 for module in modules)


def _gaps(modules: Sequence[ModuleResult], joint: JointResult, traffic: Traffic) -> Iterator[str]:
    yield from traffic.gaps
    changing = [module for module in modules if module.changed and (module.plan_sha256 or module.diff)]
    if joint.error and changing:
        yield f"the joint effect of the modules is unknown ({joint.error})"
    if not joint.traffic:
        yield from (f"the effects of {module.name} are unknown" for module in changing if not module.traffic)
    yield from (f"the effects of {module.name} are unknown, because it was not compared"
                for module in modules if not (module.is_compared or module.has_obstacle))
