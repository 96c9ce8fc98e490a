# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces a connection inside the pods at its two ends: through their own routes and rules."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from .....module_utils.diagnosis.cause import UNCERTAIN, Cause, Status
from .....module_utils.diagnosis.checks.address_conflicts import ADDRESS_CONFLICT
from .....module_utils.diagnosis.checks.listeners import NOT_LISTENING
from .....module_utils.diagnosis.checks.pod_routes import POD_ROUTE
from .....module_utils.diagnosis.coverage import INSIDE_OF_PODS
from .....module_utils.diagnosis.drops import NO_ROUTE
from .....module_utils.diagnosis.fix_trial import FixTrial
from .....module_utils.diagnosis.frontends import OUTSIDE_HOST
from .....module_utils.diagnosis.judge import judge
from .....module_utils.diagnosis.pod_network.next_hops import silent_neighbour, wrong_mac
from .....module_utils.diagnosis.view import NodeView
from .....module_utils.messages import first_names
from .....module_utils.netfilter.errors import NetfilterError
from .....module_utils.netfilter.kernel.routes import Link, Neighbour
from .....module_utils.node_state.inside_pods import INSIDE_PODS, InsidePod
from .....module_utils.node_state.parts.listeners import NODE_LISTENERS, POD_SOCKETS
from .....module_utils.node_state.parts.neighbours import NEIGHBOURS
from .....module_utils.node_state.parts.network import NETWORK
from .....module_utils.reconcile.all_rules import read_all_rules
from .....module_utils.trace.evaluate.connection import Exchange, connect, sender, with_interfaces
from .....module_utils.trace.evaluate.path import End
from .....module_utils.trace.evaluate.rule_set import RuleSet
from .....module_utils.trace.model.packets import Branch, Packets
from .....module_utils.trace.model.ranges import ANY, contains, interface_names, only, single
from .....module_utils.trace.model.routing import describe_route
from .....module_utils.trace.model.rules import DNAT, UNKNOWN
from .....module_utils.trace.model.values import address_number
from ..question.question import Question

#: Links of a pod that put its packets on a network without the node. Hardware has no kind.
_OWN_UPLINKS = ("", "macvlan", "ipvlan", "vlan", "bond")
#: A rule that also takes the connections to this port is that of a proxy for all ports.
_UNUSED_PORT = 4
#: The states of neighbour entries that the kernel never tests.
_CONFIGURED = ("permanent", "noarp")
_NEW_POD = "Delete the pod, so that it gets a new sandbox and address"


class PodStep(NamedTuple):
    """What happens in a pod."""

    causes: Sequence[Cause] = ()
    #: See ``diagnosis/coverage.py``.
    unchecked: Sequence[str] = ()
    #: A handshake does not refute the causes.
    outlasts_handshake: bool = False
    is_traced: bool = False
    #: For the source: the address that its kernel chooses, and whether the request leaves without the node.
    source: str = ""
    bypasses_node: bool = False

    @property
    def fails(self) -> bool:
        """Whether the connection ends here."""
        return any(cause.outcome == Status.FAILS for cause in self.causes)


def step_in_pod(question: Question, view: NodeView, address: str, request: Packets, is_source: bool) -> PodStep:
    """Return what the pod with an address does with a request and its reply."""
    inside, pod = view.state.read(INSIDE_PODS).get(address), question.pod_with(address)
    title, step = f"the pod {pod.title if pod else address}", PodStep(unchecked=[INSIDE_OF_PODS])
    if not inside and contains(view.rules.local, address_number(address)):
        return PodStep()
    if inside and not (pod and pod.runtime_class):
        step = PodStep(unchecked=[f"the rules and routes in {title}, and its neighbour entries"])
        with suppress(NetfilterError):
            tracer = _PodTracer(question, view, address, inside, title)
            if tracer.is_plain and (is_source or only(request.source) is not None):
                step = (tracer.send(request) if is_source else tracer.receive(request))._replace(is_traced=True)
    conflict = (_lost_address(question, address, inside, is_needed=step.fails or not is_source)
                or _shared(question, address, inside))
    return step._replace(causes=[conflict, *step.causes], outlasts_handshake=True) if conflict else step


def _lost_address(question: Question, address: str, inside: InsidePod | None, is_needed: bool) -> Cause | None:
    """Return a cause if the programs of a Pod do not run where its address is."""
    pod = question.pod_with(address)
    if not inside or not pod or pod.runtime_class:
        return None
    namespace = inside.namespace
    if namespace.is_abandoned:
        return Cause(ADDRESS_CONFLICT, f"the address {address} of the pod {pod.title} is in a sandbox without any "
                     "process. The pod's programs have ended, or run in another sandbox", fix=_NEW_POD)
    if not namespace.has_address:
        rest = ", which another sandbox has" if namespace.rivals else ""
        return Cause(ADDRESS_CONFLICT, f"the programs of the pod {pod.title} run in a sandbox without its address "
                     f"{address}{rest}", fix=_NEW_POD, outcome=Status.FAILS if is_needed else Status.UNKNOWN)
    if namespace.uid and pod.uid not in ("", namespace.uid):
        return Cause(ADDRESS_CONFLICT, f"the address {address} of the pod {pod.title} belongs to the pod with the UID "
                     f"{namespace.uid}", outcome=Status.UNKNOWN, fix="Ask again with current objects of the cluster")
    return None


def _shared(question: Question, address: str, inside: InsidePod | None) -> Cause | None:
    """Return a cause if several pods have an address. Any of them can get the next packet."""
    titles = sorted({pod.title for pod in question.workloads.holders.get(address, ())})
    if len(titles) > 1:
        holders = f"the pods {first_names(titles)}"
    elif inside and inside.namespace.rivals:
        holders = f"{inside.namespace.rivals + 1} sandboxes on the node"
    else:
        return None
    return Cause(ADDRESS_CONFLICT, f"{holders} have the same address {address}", outcome=Status.UNKNOWN,
                 fix="Delete one of them, and check the address management (IPAM) of the CNI")


class _PodTracer:
    """The namespace of one pod. All methods raise ``NetfilterError``."""

    def __init__(self, question: Question, view: NodeView, address: str, inside: InsidePod, title: str) -> None:
        self._question, self._view, self._address, self._inside, self._title = question, view, address, inside, title
        self._rules, unread = read_all_rules(inside.state, view.family)
        self._links = inside.state.read(NETWORK).links
        #: The link that has the pod's address; empty if none has.
        self._link = next((name for name, own in inside.state.link_addresses().items() if address in own), "")
        own = self._links.get(self._link)
        #: The other end of that link, if the node has it.
        self._port = next((name for name, link in view.network.links.items()
                           if own and (link.ifindex, link.peer_index) == (own.peer_index, own.ifindex)), "")
        #: False if a virtual machine or a program on a link can take the packets.
        self.is_plain = not unread and not any(link.kind == "bridge" or link.others for link in self._links.values())

    def send(self, request: Packets) -> PodStep:
        """Return how a request leaves the pod, from a socket that has not chosen an address."""
        request = request._replace(source=sender(self._rules, request.destination) or single(0), in_interface=ANY)
        exchanges, step = self._judged(partial(_trace, packets=request, from_pod=True))
        leaving = [exchange.request for exchange in exchanges if exchange.works and not exchange.request.is_local]
        if any(exchange.request.branch.original for exchange in exchanges if exchange.works):
            return self._closed_redirection(exchanges) or step._replace(
                unchecked=[f"the proxy or NAT in {self._title}"])
        if step.causes or not leaving:
            return step
        return self._departure(leaving[-1], step)

    def receive(self, request: Packets) -> PodStep:
        """Return whether a request reaches a program in the pod, and the reply leaves."""
        request = request._replace(in_interface=interface_names(self._link) if self._link else ANY)
        exchanges, step = self._judged(partial(_trace, packets=request))
        if step.causes:
            return step
        if closed := self._closed_redirection(exchanges):
            return closed
        if self._is_intercepted(exchanges) and not self._has_listener(request.destination_port[0]):
            return self._behind_proxy(request)
        replies = [exchange.later[0] for exchange in exchanges if exchange.works and exchange.later]
        return self._to_next_hop(replies[-1], step) if replies else step

    def _judged(self, trace: Callable[[RuleSet], list[Exchange]]) -> tuple[list[Exchange], PodStep]:
        exchanges = trace(self._rules)
        causes = [(cause, exchange) for exchange in exchanges if (cause := judge(exchange))]
        failures = [pair for pair in causes if pair[0].outcome == Status.FAILS]
        if not failures:
            return exchanges, PodStep(unchecked=[f"the rules and routes in {self._title}"] if causes else [])
        cause, failing = failures[0]
        if len(failures) < len(exchanges):
            cause = cause._replace(code=UNCERTAIN, outcome=Status.UNKNOWN, fix="",
                                   text=f"in {self._title}, some {cause.text}")
            # The rule can hit other users or ports than those of a test.
            return exchanges, PodStep([cause], outlasts_handshake=cause.step is not None)
        cause = FixTrial(self._inside.state, self._rules, trace, self._inside.namespace.pid).tried(cause, failing)
        if cause.code == NO_ROUTE:
            cause = cause._replace(fix="Correct the routes in the pod, or the CNI plugin or container that sets them")
        return exchanges, PodStep([cause._replace(text=f"in {self._title}, {cause.text}")],
                                  outlasts_handshake=all(len(exchange.later) > 1 for exchange in exchanges))

    def _closed_redirection(self, exchanges: Sequence[Exchange]) -> PodStep | None:
        """Return a step with a cause if a rule hands requests to a port of the pod that has no listener."""
        closed = [exchange for exchange in exchanges
                  if exchange.works and exchange.request.is_local and exchange.request.branch.original
                  and not self._has_listener(exchange.request.branch.packets.destination_port[0])]
        if not closed or not self._inside.state.has(NODE_LISTENERS):
            return None
        # A rule for the programs of some users may not concern the one that connects.
        is_certain, port = len(closed) == len(exchanges), closed[0].request.branch.packets.destination_port[0]
        return PodStep([Cause(
            NOT_LISTENING, f"in {self._title}, {'' if is_certain else 'some '}requests are redirected to port {port}, "
            "which has no listener", closed[0].last_step(DNAT), outcome=Status.FAILS if is_certain else Status.UNKNOWN,
            fix="Start the sidecar that should listen on this port, or remove the rule")],
            outlasts_handshake=not is_certain)

    def _departure(self, end: End, step: PodStep) -> PodStep:
        route, source = end.branch.route, self._rules.address_text(end.branch.packets.source[0])
        if route is None or not self._link or self._link in route.interfaces:
            return self._to_next_hop(end, step._replace(source=source, causes=list(filter(None, [self._other_dns()]))))
        link = route.interfaces[0]
        text = f"{self._title} sends from {source} by {describe_route(route)}, not through its first interface"
        cause = Cause(POD_ROUTE, text, outcome=Status.UNKNOWN,
                      fix=f"If this destination is not behind {link}, give the pod a route to it on {self._link}")
        if self._question.frontend.kind == OUTSIDE_HOST and self._links[link].kind in _OWN_UPLINKS:
            cause = Cause(UNCERTAIN, text, outcome=Status.WORKS)
        return PodStep([cause], bypasses_node=True)

    def _to_next_hop(self, end: End, step: PodStep) -> PodStep:
        """Add whether the pod's frames reach their next hop. What nothing shows or refutes is not checked."""
        route, destination = end.branch.route, only(end.branch.packets.destination)
        evidence: Cause | bool = False
        if route is not None and destination is not None and self._link in route.interfaces:
            evidence = self._reaches(route.gateway or self._rules.address_text(destination), describe_route(route))
        elif end.is_local:
            evidence = True
        if isinstance(evidence, Cause):
            return step._replace(causes=[evidence._replace(text=f"in {self._title}, {evidence.text}"), *step.causes])
        return step if evidence else step._replace(unchecked=[*step.unchecked, INSIDE_OF_PODS])

    def _reaches(self, hop: str, route: str) -> Cause | bool:
        """Return True if the pod has or gets the MAC address of a next hop, and False if that is not known."""
        if not self._inside.state.has(NEIGHBOURS):
            return False
        entries = [entry for entry in self._inside.state.read(NEIGHBOURS)
                   if (entry.address, entry.interface) == (hop, self._link)]
        if silent := silent_neighbour(entries):
            return silent
        entry = next((entry for entry in entries if entry.mac), None)
        if entry and entry.state not in _CONFIGURED:
            # The kernel corrects an entry that it has learned.
            return True
        if not self._port or self._view.network.hiding_cni:
            return False
        return self._has_right_mac(entry) if entry else self._is_answered(hop, route)

    def _is_answered(self, hop: str, route: str) -> Cause | bool:
        """Return whether the node or another of its pods answers the pod's ARP request."""
        if self._attached.proxy_arp or hop in self._view.state.read(POD_SOCKETS) or self._is_of_node(hop):
            return True
        if hop.startswith(("169.254.", "fe80:")):
            return False
        return Cause(POD_ROUTE, f"{route} needs {hop} on that link, and the node does not have this address",
                     outcome=Status.UNKNOWN, fix="Check the gateway and the prefix length that the CNI gives to pods")

    def _has_right_mac(self, entry: Neighbour) -> Cause | bool:
        """Compare a configured entry with the links of the node that take the pod's frames."""
        links = self._view.network.links
        port, attached = links[self._port], self._attached
        names = {self._port, port.master} - {""}
        receivers = [link for name, link in links.items() if names & {name, link.lower, link.master}]
        if any(link.mac == entry.mac for link in receivers):
            return True
        # A bridge also leads to other hosts, and a program can take any frame.
        is_for_node = not port.master or (attached.kind == "bridge" and self._is_of_node(entry.address))
        if not (is_for_node and port.mac) or port.others or attached.others:
            return False
        # A bridge that calls netfilter takes a frame with any MAC address, if a rule translates its destination.
        return wrong_mac(entry)._replace(outcome=Status.UNKNOWN if port.master else Status.FAILS)

    @property
    def _attached(self) -> Link:
        """The link on which the node gets the pod's packets: the other end of its link, or the bridge of that."""
        links = self._view.network.links
        return links.get(links[self._port].master, links[self._port])

    def _is_of_node(self, address: str) -> bool:
        return contains(self._view.rules.local, address_number(address))

    def _other_dns(self) -> Cause | None:
        frontend, servers = self._question.frontend, self._inside.dns_servers
        if not (frontend.service and frontend.service.is_cluster_dns and servers) or frontend.address in servers:
            return None
        return Cause(UNCERTAIN, f"the resolv.conf of {self._title} names {', '.join(servers)}, not this Service. To "
                     "test the pod's own DNS, give a name as the destination", outcome=Status.WORKS)

    def _is_intercepted(self, exchanges: Sequence[Exchange]) -> bool:
        """Return whether a rule hands requests to another socket of the pod, or may do so."""
        requests = (exchange.request for exchange in exchanges)
        return any(end.verdict == UNKNOWN or (end.is_local and end.branch.original) for end in requests)

    def _has_listener(self, port: int) -> bool:
        # A sidecar can also connect to the loopback address.
        return any(listener[:2] == (self._question.frontend.protocol, port)
                   for listener in self._inside.state.read(NODE_LISTENERS))

    def _behind_proxy(self, request: Packets) -> PodStep:
        to_other_port = request._replace(destination_port=single(_UNUSED_PORT))
        is_for_all_ports = self._is_intercepted(_trace(self._rules, to_other_port))
        if not is_for_all_ports or not self._inside.state.has(NODE_LISTENERS):
            return PodStep(unchecked=[f"the listener behind the redirection in {self._title}"])
        port = f"{request.destination_port[0]}/{self._question.frontend.protocol}"
        return PodStep([Cause(
            NOT_LISTENING, f"a sidecar accepts all connections to {self._title}, but port {port} has no listener "
            "behind it", outcome=Status.UNKNOWN,
            fix="Check that the pod's program runs and listens on this port, unless the sidecar serves it")],
            outlasts_handshake=True)


def _trace(rules: RuleSet, packets: Packets, from_pod: bool = False) -> list[Exchange]:
    packets = packets._replace(out_interface=ANY)
    return connect(rules, Branch(packets if from_pod else with_interfaces(rules, packets)[0]), from_pod)
