# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends packets through all hooks of a node, in the kernel's order."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from ...netfilter.kernel.routes import Route
from ..model.packets import DESTINATION, IN_INTERFACE, INVALID, OUT_INTERFACE, SOURCE, Branch, Packets
from ..model.ranges import (
    ANY,
    LOOPBACK_INTERFACE,
    NO_INTERFACE,
    Ranges,
    interface_names,
    only_interface,
    single,
    subtract,
    union,
)
from ..model.routing import RECEIVED, UNICAST, Routing
from ..model.rules import ACCEPT, LATE_FORWARD, LATE_PREROUTING, RuleVerdict
from ..model.splits import decided
from .forwarding import (
    BRIDGE,
    arrive,
    bridge_bypass,
    bridged,
    depart,
    dropped,
    on_ports,
    route_input,
    route_output,
    stays_on_bridge,
)
from .hooks import Hooks
from .lower_links import on_lower_links
from .rule_set import RuleSet

if TYPE_CHECKING:
    from .summaries import Summaries


class End(NamedTuple):
    """Where packets have arrived."""

    #: ``ACCEPT``, or the verdict that ended the way, see ``model/rules.py``.
    verdict: str
    branch: Branch

    @property
    def is_local(self) -> bool:
        """Whether the packets are for this node. Only for the ends of a :class:`NodePath`."""
        return self.branch.packets.out_interface == NO_INTERFACE


def trace(rules: RuleSet, packets: Packets, from_node: bool = False, record: bool = False,
          summaries: Summaries | None = None) -> list[End]:
    """Return where packets arrive, and all different ways there. The shares of equal packets sum up to 1.

    Arguments:
        from_node: a process on this node sends the packets; otherwise they arrive from the network or from a pod
        record: whether to record each rule on the way
        summaries: those of a comparison. An end then has only the packets that ``Branch.within`` selects

    Raises ``NetfilterError`` if a chain leads back to itself, and ``TraceLimitError``.
    """
    ends = NodePath(rules, record, summaries).follow(Branch(packets, steps=() if record else None), from_node)
    ends = [End(verdict, as_sent(branch, packets)) for verdict, branch in ends]
    return [end for end in ends if not (summaries and summaries.is_empty(end.branch))]


def as_sent(branch: Branch, sent: Packets) -> Branch:
    """Return packets with their source and interfaces before the first rule.

    Where an interface follows from the destination, it says nothing about the packets.
    """
    branch = branch.with_original_source()
    for position in (IN_INTERFACE, OUT_INTERFACE):
        if branch.packets[position] in (NO_INTERFACE, LOOPBACK_INTERFACE) or (
                branch.route and position == OUT_INTERFACE):
            branch = branch.restrict(position, sent[position])
    return branch


class NodePath:
    """The way of packets through one node."""

    def __init__(self, rules: RuleSet, all_steps: bool, summaries: Summaries | None = None) -> None:
        self._rules, self._hooks = rules, Hooks(rules, all_steps, summaries)
        self._out_interface = ANY
        self._ends: list[End] = []

    def follow(self, branch: Branch, from_node: bool) -> list[End]:
        """Return the packets as they end. If they have an outgoing interface, it replaces that of their route."""
        self._ends, self._out_interface = [], branch.packets.out_interface
        branch = branch._replace(untracked_state=INVALID).restrict(OUT_INTERFACE, NO_INTERFACE)
        if from_node:
            self._send(branch.restrict(IN_INTERFACE, NO_INTERFACE))
            return self._ends
        for arrived in self._pass_lower_links(self._accepted([arrive(self._rules, branch)]), "INGRESS"):
            if self._rules.routing and self._is_bridge(arrived.packets.in_interface):
                self._enter_bridge(self._rules.routing, arrived)
            else:
                self._receive(self._pass([arrived], "INGRESS", "PREROUTING"))
        return self._ends

    def _receive(self, branches: Iterable[Branch]) -> None:
        """Handle packets after PREROUTING."""
        for one in branches:
            for routed in [one] if one.route else self._accepted(route_input(self._rules, one)):
                local, remote = self._divide(routed, self._rules.received)
                self._finish(self._pass_ipvs(local, "INPUT"))
                self._leave(self._pass(remote, "FORWARD", "POSTROUTING"))

    def _enter_bridge(self, routing: Routing, branch: Branch) -> None:
        """Handle packets from a host on a bridge. With bridge netfilter, the bridge calls the hooks of IP."""
        bypass = bridge_bypass(routing, only_interface(branch.packets.in_interface))
        for arrived in self._pass_ports([branch], "INGRESS", "BRIDGE PREROUTING"):
            direct, others = bridged(self._rules, arrived)
            for one in [direct, *others] if direct else others:
                if bypass and one is direct and one.request and (one.request.original or one.request.original_source):
                    self._accepted([dropped(one, BRIDGE, f"{bypass}, so the bridge does not translate them back")])
                    continue
                for passed in [one] if bypass else self._pass([one], "PREROUTING"):
                    if not subtract(passed.packets.destination, one.packets.destination):
                        self._switch(passed, one is direct, not bypass)
                        continue
                    for routed in self._accepted(route_input(self._rules, passed, by_bridge=True)):
                        self._switch(routed, stays_on_bridge(routed), True)

    def _switch(self, branch: Branch, to_port: bool, calls_ip: bool) -> None:
        """Pass packets on a bridge to another port, or up to this node."""
        bridge, passing = branch.packets.in_interface, self._pass_ports([branch], LATE_PREROUTING)
        if not to_port:
            passing = self._pass(self._pass_ports(passing, "BRIDGE INPUT"), "INGRESS")
            self._receive(passing if calls_ip else self._pass(passing, "PREROUTING"))
            return
        route = branch.route or Route(0, "", UNICAST, 0, (only_interface(bridge) or "",))
        passing = self._pass_ports([one.restrict(OUT_INTERFACE, bridge)._replace(route=route, is_bridged=True)
                                    for one in passing], "BRIDGE FORWARD")
        passing = self._pass_ports(self._pass(passing, *["FORWARD"] * calls_ip), LATE_FORWARD)
        passing = self._pass_ports(_arrived_on(NO_INTERFACE, passing), "BRIDGE POSTROUTING")
        passing = self._pass_ports(self._pass(passing, *["POSTROUTING"] * calls_ip), "EGRESS")
        self._finish(_arrived_on(bridge, self._pass_lower_links(passing, "EGRESS")))

    def _send(self, branch: Branch) -> None:
        """Handle packets of a process on this node."""
        for routed in self._accepted(route_output(self._rules, branch)):
            local, remote = self._divide(routed, self._rules.local)
            for sent in self._pass_ipvs([*_through_loopback(local), *remote], "OUTPUT"):
                seen = sent.packets.out_interface
                seen = self._out_interface if sent.route or seen == LOOPBACK_INTERFACE else seen
                local, remote = self._divide(sent._replace(output_interface=seen), self._rules.local)
                received = [one.restrict(IN_INTERFACE, LOOPBACK_INTERFACE).restrict(OUT_INTERFACE, NO_INTERFACE)
                            for one in self._pass(_through_loopback(local), "POSTROUTING", "EGRESS")]
                # Connections are translated only once.
                self._finish(self._pass(received, "INGRESS", "PREROUTING", "INPUT", translate=False))
                self._leave(self._pass(remote, "POSTROUTING"))

    def _pass_ipvs(self, branches: Iterable[Branch], hook: str) -> list[Branch]:
        """Like :meth:`_pass`, for a hook from which IPVS takes packets. Those for a real server on this node go on."""
        if not self._rules.balancer:
            return self._pass(branches, hook)
        passing: list[Branch] = []
        for one in self._accepted(each for new in branches for each in self._hooks.run(hook, new, after_ipvs=False)):
            verdicts, others = self._rules.balancer.balance(one, hook)
            passing += others
            first = len(self._ends)
            for balanced in self._accepted(verdicts):
                passing += _arrived_on(one.packets.in_interface, self._send_to_real_server(balanced))
            self._ends[first:] = [End(end.verdict, end.branch.restrict(IN_INTERFACE, one.packets.in_interface))
                                  for end in self._ends[first:]]
        return self._accepted(each for one in passing for each in self._hooks.run(hook, one, after_ipvs=True))

    def _send_to_real_server(self, branch: Branch) -> Iterator[Branch]:
        """Send packets on like those of a process, and yield those that stay. IPVS routes only by destination."""
        routing = self._rules.routing
        unrouted = branch.restrict(IN_INTERFACE, NO_INTERFACE)._replace(route=None)
        if routing:
            unrouted = unrouted._replace(
                route=routing.look_up(unrouted.restrict(SOURCE, single(0))._replace(mark=0))[-1].route)
        for routed in self._accepted(route_output(self._rules, unrouted)):
            local, remote = self._divide(routed, self._rules.local)
            self._leave(self._pass(self._pass(remote, "OUTPUT", translate=False), "POSTROUTING"))
            yield from local

    def _divide(self, branch: Branch, addresses: Ranges) -> tuple[list[Branch], list[Branch]]:
        """Return the packets for this node, and the others with their outgoing interface."""
        route, interface = branch.route, self._out_interface
        local, remote = decided(branch, route.type in RECEIVED) if route else branch.split(DESTINATION, addresses)
        if interface == ANY and route:
            interface = union(map(interface_names, route.interfaces))
        return [local] if local else [], [remote.restrict(OUT_INTERFACE, interface)] if remote else []

    def _leave(self, branches: Iterable[Branch]) -> None:
        for one in self._accepted(verdict for branch in branches for verdict in depart(self._rules, branch)):
            passing = self._pass(_arrived_on(NO_INTERFACE, [one]), "EGRESS")
            if self._is_bridge(one.packets.out_interface):
                passing = self._pass_ports(passing, "BRIDGE OUTPUT", "BRIDGE POSTROUTING", "EGRESS")
            self._finish(_arrived_on(one.packets.in_interface, self._pass_lower_links(passing, "EGRESS")))

    def _pass_lower_links(self, passing: list[Branch], hook: str) -> list[Branch]:
        if not self._rules.routing:
            return passing
        return self._accepted(verdict for branch in passing for verdict in on_lower_links(
            self._rules, hook, branch, partial(self._hooks.run, hook)))

    def _is_bridge(self, interface: Ranges) -> bool:
        return bool(self._rules.routing and self._rules.routing.is_bridge(only_interface(interface)))

    def _pass_ports(self, passing: list[Branch], *hooks: str) -> list[Branch]:
        """Like :meth:`_pass`, for hooks that see the ports of a bridge instead of the bridge."""
        for hook in hooks:
            if self._rules.routing and hook in self._rules.hooks:
                passing = self._accepted(each for one in passing for each in on_ports(
                    self._rules.routing, one, partial(self._hooks.run, hook)))
        return passing

    def _pass(self, branches: Iterable[Branch], *hooks: str, translate: bool = True) -> list[Branch]:
        """Return the packets that pass all of the hooks."""
        passing = list(branches)
        for hook in hooks:
            passing = self._accepted(each for one in passing for each in self._hooks.run(hook, one, translate))
        return passing

    def _accepted(self, verdicts: Iterable[RuleVerdict]) -> list[Branch]:
        found = list(verdicts)
        self._ends += [End(one.name, one.branch) for one in found if one.name != ACCEPT]
        return [one.branch for one in found if one.name == ACCEPT]

    def _finish(self, branches: Iterable[Branch]) -> None:
        self._ends += [End(ACCEPT, branch) for branch in branches]


def _arrived_on(interface: Ranges, branches: Iterable[Branch]) -> list[Branch]:
    """Set the incoming interface, which the last hooks do not see."""
    return [one.restrict(IN_INTERFACE, interface) for one in branches]


def _through_loopback(branches: Iterable[Branch]) -> list[Branch]:
    return [one.restrict(OUT_INTERFACE, LOOPBACK_INTERFACE) for one in branches]
