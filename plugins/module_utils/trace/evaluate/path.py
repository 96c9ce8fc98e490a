# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sends packets through all hooks of a node, in the kernel's order."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.routes import Route
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.forwarding import (
    BRIDGE,
    bridge_bypass,
    bridged,
    dropped,
    route_input,
    route_output,
    stays_on_bridge,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.hooks import Hooks
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.rule_set import RuleSet
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.packets import (
    DESTINATION,
    IN_INTERFACE,
    INVALID,
    OUT_INTERFACE,
    Branch,
    Packets,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.ranges import (
    ANY,
    LOOPBACK_INTERFACE,
    NO_INTERFACE,
    Ranges,
    interface_names,
    only_interface,
    union,
)
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.routing import RECEIVED, UNICAST
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import ACCEPT, Verdict
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.splits import decided


class End(NamedTuple):
    """Where packets have arrived."""

    #: ``ACCEPT``, or the verdict that ended the way, see ``model/rules.py``.
    verdict: str
    branch: Branch

    @property
    def is_local(self) -> bool:
        """Whether the packets are for this node. Only for the ends of a :class:`NodePath`."""
        return self.branch.packets.out_interface == NO_INTERFACE


def trace(rules: RuleSet, packets: Packets, from_node: bool = False, record: bool = False) -> list[End]:
    """Return where packets arrive, and all different ways there. The shares of equal packets sum up to 1.

    Arguments:
        from_node: a process on this node sends the packets; otherwise they arrive from the network or from a pod
        record: whether to record each rule on the way

    Raises ``NetfilterError`` if a chain leads back to itself, and ``TraceLimitError``.
    """
    ends = NodePath(rules, record).follow(Branch(packets, steps=() if record else None), from_node)
    return [End(verdict, as_sent(branch, packets)) for verdict, branch in ends]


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

    def __init__(self, rules: RuleSet, all_steps: bool) -> None:
        self._rules, self._hooks = rules, Hooks(rules, all_steps)
        self._out_interface = ANY
        self._ends: list[End] = []

    def follow(self, branch: Branch, from_node: bool) -> list[End]:
        """Return the packets as they end. If they have an outgoing interface, it replaces that of their route."""
        self._ends, self._out_interface = [], branch.packets.out_interface
        branch = branch._replace(untracked_state=INVALID).restrict(OUT_INTERFACE, NO_INTERFACE)
        if from_node:
            self._send(branch.restrict(IN_INTERFACE, NO_INTERFACE))
        else:
            for arrived in self._pass([branch], *self._on_bridge(branch.packets.in_interface, "PREROUTING")):
                direct, routed = bridged(self._rules, arrived)
                if direct is not None:
                    self._bridge(direct)
                self._receive(routed)
        return self._ends

    def _receive(self, branches: Iterable[Branch]) -> None:
        routing = self._rules.routing
        for one in self._pass(branches, "INGRESS", "PREROUTING"):
            for routed in self._accepted(route_input(self._rules, one)):
                arrival = routed.packets.in_interface
                if routing and stays_on_bridge(routing, routed) and not bridge_bypass(routing, only_interface(arrival)):
                    self._forward_on_bridge([routed], "FORWARD", "POSTROUTING")
                    continue
                for passed in self._pass([routed], *self._on_bridge(arrival, "INPUT")):
                    local, remote = self._divide(passed, self._rules.received)
                    self._finish(self._pass(local, "INPUT"))
                    self._leave(self._pass(remote, "FORWARD", "POSTROUTING"))

    def _bridge(self, branch: Branch) -> None:
        """Handle packets from one host on a bridge to another."""
        interface = only_interface(branch.packets.in_interface) or ""
        bypass = bridge_bypass(self._rules.routing, interface) if self._rules.routing else ""
        request, branch = branch.request, branch._replace(route=Route(0, "", UNICAST, 0, (interface,)))
        if bypass and request and (request.original or request.original_source):
            self._accepted([dropped(branch, BRIDGE, f"{bypass}, so the bridge does not translate them back")])
        elif bypass:
            self._forward_on_bridge([branch])
        else:
            self._forward_on_bridge(self._pass([branch], "PREROUTING"), "FORWARD", "POSTROUTING")

    def _forward_on_bridge(self, branches: Iterable[Branch], *hooks: str) -> None:
        leaving = [one.restrict(OUT_INTERFACE, one.packets.in_interface) for one in branches]
        self._finish(self._pass(leaving, "BRIDGE FORWARD", *hooks, "BRIDGE POSTROUTING"))

    def _send(self, branch: Branch) -> None:
        """Handle packets of a process on this node."""
        for routed in self._accepted(route_output(self._rules, branch)):
            local, remote = self._divide(routed, self._rules.local)
            for sent in self._pass([*_through_loopback(local), *remote], "OUTPUT"):
                local, remote = self._divide(sent, self._rules.local)
                received = [one.restrict(IN_INTERFACE, LOOPBACK_INTERFACE).restrict(OUT_INTERFACE, NO_INTERFACE)
                            for one in self._pass(_through_loopback(local), "POSTROUTING", "EGRESS")]
                # Connections are translated only once.
                self._finish(self._pass(received, "INGRESS", "PREROUTING", "INPUT", translate=False))
                self._leave(self._pass(remote, "POSTROUTING"))

    def _divide(self, branch: Branch, addresses: Ranges) -> tuple[list[Branch], list[Branch]]:
        """Return the packets for this node, and the others with their outgoing interface."""
        route, interface = branch.route, self._out_interface
        local, remote = decided(branch, route.type in RECEIVED) if route else branch.split(DESTINATION, addresses)
        if interface == ANY and route:
            interface = union(map(interface_names, route.interfaces))
        return [local] if local else [], [remote.restrict(OUT_INTERFACE, interface)] if remote else []

    def _leave(self, branches: Iterable[Branch]) -> None:
        for one in branches:
            bridge = self._on_bridge(one.packets.out_interface, "OUTPUT", "POSTROUTING")
            self._finish(self._pass([one], "EGRESS", *bridge))

    def _on_bridge(self, interface: Ranges, *hooks: str) -> list[str]:
        routing = self._rules.routing
        return [f"BRIDGE {hook}" for hook in hooks] if routing and routing.is_bridge(only_interface(interface)) else []

    def _pass(self, branches: Iterable[Branch], *hooks: str, translate: bool = True) -> list[Branch]:
        """Return the packets that pass all of the hooks."""
        passing = list(branches)
        for hook in hooks:
            passing = self._accepted(each for one in passing for each in self._hooks.run(hook, one, translate))
        return passing

    def _accepted(self, verdicts: Iterable[Verdict]) -> list[Branch]:
        found = list(verdicts)
        self._ends += [End(one.name, one.branch) for one in found if one.name != ACCEPT]
        return [one.branch for one in found if one.name == ACCEPT]

    def _finish(self, branches: Iterable[Branch]) -> None:
        self._ends += [End(ACCEPT, branch) for branch in branches]


def _through_loopback(branches: Iterable[Branch]) -> list[Branch]:
    return [one.restrict(OUT_INTERFACE, LOOPBACK_INTERFACE) for one in branches]
