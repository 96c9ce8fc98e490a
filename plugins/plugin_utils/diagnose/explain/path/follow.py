# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows a connection from node to node. A request is traced when the state of its node is there, and only once."""

from __future__ import annotations

from typing import NamedTuple

from .....module_utils.cluster.workloads import WORKLOADS
from .....module_utils.diagnosis.cause import NOT_DIAGNOSED, Cause, Status
from .....module_utils.diagnosis.checks.pod_routes import POD_ROUTE
from .....module_utils.diagnosis.diagnosis import node_warnings
from .....module_utils.diagnosis.intent import NO_ENDPOINTS
from .....module_utils.diagnosis.judge import UNMASQUERADED
from .....module_utils.diagnosis.pod_network.evidence import open_cause
from .....module_utils.diagnosis.pod_network.facts import NO_PEER_ROUTE
from .....module_utils.diagnosis.view import NodeView
from .....module_utils.finding import Finding
from .....module_utils.kube_proxy.arguments import ProxyParams
from .....module_utils.netfilter.errors import NetfilterError
from .....module_utils.node_state.state import NodeState
from .....module_utils.reconcile.drift import NOT_MASQUERADED
from .....module_utils.trace.model.values import network_ranges
from ..question.question import Question
from .basis import lacks_input
from .crossing import Departure, NodeEnd, crossing_cause, end_of, returning_cause
from .hidden_client import HiddenClient, hidden_client, with_hidden_client
from .hops import Request, Way, ways_through
from .nodes import open_node
from .paths import Path, Problem, Visit
from .peer_egress import EgressComparison, egress_comparison


class _Arrival(NamedTuple):
    """A request that waits for the state of the node that it has reached."""

    visits: tuple[Visit, ...]
    request: Request
    #: The node before has not masqueraded it. That is harmless only if this node routes replies back there.
    bypass: Problem | None = None
    #: Why the way so far is not certain. The path still fails if it fails later.
    doubt: Problem | None = None
    #: How it has left the node before.
    departure: Departure | None = None
    #: Why an earlier node has masqueraded it.
    hidden: HiddenClient | None = None


class Follower:
    """Finds all paths of one connection. Call :meth:`enter` or :meth:`give_up` until no node is ``waiting``."""

    def __init__(self, question: Question) -> None:
        self.question = question
        #: What the traces could not take into account, and the findings that stop no path; each with its nodes.
        self.notes: dict[str, set[str]] = {}
        self.remarks: dict[Finding, set[str]] = {}
        #: What may stop a path that has another problem, too.
        self.risks: dict[Finding, set[str]] = {}
        #: What an audit says about each node that was read. It need not concern this connection.
        self.audited: dict[str, list[Finding]] = {}
        self._paths: list[Path] = []
        self._ends: dict[str, NodeEnd | None] = {}
        self._arrivals: dict[str, list[_Arrival]] = {}
        #: The paths that end for lack of a route, by the node that should have announced it.
        self._unlearned: dict[str, list[tuple[tuple[Visit, ...], Problem]]] = {}
        self._egress: EgressComparison | None = None
        for frontend in question.destination.frontends:
            node = question.source.node or frontend.node
            if question.destination.problem:
                self._end((Visit(node),), Problem(node, question.destination.problem))
            else:
                self._arrivals.setdefault(node, []).append(
                    _Arrival((), Request(question.address, frontend.address, frontend.port)))

    @property
    def waiting(self) -> list[str]:
        """The nodes that requests have reached, and whose states are needed next."""
        return list(self._arrivals)

    @property
    def paths(self) -> list[Path]:
        """The complete paths, those that fail first."""
        return sorted(self._paths, key=lambda path: (path.status != Status.FAILS, path.status != Status.UNKNOWN,
                                                     len(path.assumptions), path.endpoint))

    def enter(self, node: str, state: NodeState, params: ProxyParams) -> None:
        """Trace the requests that wait for a node. ``params``: the options of kube-proxy that the user has set."""
        if workloads := self.question.workloads.by_node.get(node):
            state.facts[WORKLOADS.key] = workloads
        try:
            view, notes, findings = open_node(self.question, node, state, params)
            # Different ways through the node before can end with the same request.
            distinct = {arrival.request.key: arrival for arrival in self._arrivals[node]}
            ways = {key: self._ways(view, arrival) for key, arrival in distinct.items()}
            self._ends[node], self.audited[node] = end_of(view), node_warnings(view)
        except NetfilterError as error:
            self.give_up(node, Cause(NOT_DIAGNOSED, f"the rules could not be evaluated: {error}"))
            return
        self._take_in(node, notes, findings)
        self._end_unlearned(node)
        for arrival in self._arrivals.pop(node):
            visits, request, bypass = arrival[:3]
            if bypass and not self._routes_back(view, request, bypass.node):
                cause = bypass.cause if view.rules.routing else bypass.cause._replace(outcome=Status.UNKNOWN)
                self._end((*visits, Visit(node)), Problem(bypass.node, cause))
                continue
            # A client of a headless Service takes any of its addresses.
            share = 1.0 if visits else 1 / len(self.question.destination.frontends)
            for way in ways[request.key]:
                visit = way.visit._replace(share=way.visit.share * share)
                crossing = self._crossing(arrival, way)
                if crossing and crossing.cause.outcome == Status.FAILS:
                    self._end((*visits, visit), crossing)
                else:
                    self._leave((*visits, visit), way, arrival.doubt or crossing, self._hidden(view, arrival, way))
        self._compare_egress(node, view)

    def _take_in(self, node: str, notes: list[str], findings: list[Finding]) -> None:
        """Keep the notes and findings of a node, unless it was only read for a comparison."""
        if not self._arrivals[node] and node not in self._unlearned:
            return
        for text in notes:
            self._note(node, text)
        for finding in findings:
            self.remarks.setdefault(finding, set()).add(node)

    def _compare_egress(self, node: str, view: NodeView | None) -> None:
        """Wait for another node while one can show that the pods of the source's node should be masqueraded."""
        if self._egress is None and view:
            self._egress = egress_comparison(self.question, view, self._paths)
        elif self._egress and self._egress.peer == node:
            self._paths = self._egress.judged(self._paths, view)
        if self._egress and self._egress.peer:
            self._arrivals.setdefault(self._egress.peer, [])

    def give_up(self, node: str, cause: Cause) -> None:
        """End the paths that wait for a node whose state is not available."""
        self._end_unlearned(node)
        for arrival in self._arrivals.pop(node):
            unread = Problem(node, cause._replace(outcome=Status.UNKNOWN))
            for problem in filter(None, (arrival.bypass, arrival.doubt and unread)):
                self._remark(problem.node, problem.cause._replace(outcome=Status.UNKNOWN))
            self._end((*arrival.visits, Visit(node)), arrival.doubt or unread)
        self._compare_egress(node, None)

    def _ways(self, view: NodeView, arrival: _Arrival) -> list[Way]:
        ways = ways_through(self.question, view, arrival.request)
        return [with_hidden_client(self.question, view, arrival.request, way, arrival.hidden) for way in ways]

    def _hidden(self, view: NodeView, arrival: _Arrival, way: Way) -> HiddenClient | None:
        return arrival.hidden or hidden_client(self.question, view, way)

    def _end_unlearned(self, node: str) -> None:
        """End the paths that lack a route to a node's pods, with that node's reason if it has one."""
        end = self._ends.get(node)
        causes = end.bgp_causes if end else {}
        for visits, problem in self._unlearned.pop(node, []):
            if reason := causes.get(problem.node) or causes.get(""):
                text = f"{problem.node} has no route to this node's pods: {reason.text}"
                self._end((*visits, Visit(node)), Problem(node, reason._replace(text=text)))
            else:
                self._end(visits, problem)

    def _crossing(self, arrival: _Arrival, way: Way) -> Problem | None:
        """Return a problem unless request and reply are shown to get from one node to the other."""
        # What this node knows about a failure says more.
        if not arrival.visits or (way.cause and way.cause.outcome == Status.FAILS):
            return None
        before, here = self._ends[arrival.visits[-1].node], self._ends[way.visit.node]
        if before is None or here is None:
            # The hop of that node is open.
            return None
        if arrival.departure is None:
            return Problem(before.name, open_cause(f"it is not known how requests leave for {here.name}"))
        if cause := crossing_cause(arrival.departure, before, here):
            return Problem(before.name, cause)
        if way.cause or way.reply is None:
            return None
        if cause := crossing_cause(way.reply, here, before):
            return Problem(here.name, cause._replace(in_reply=True))
        cause = returning_cause(arrival.departure, way.reply)
        return Problem(before.name, cause) if cause else None

    def _routes_back(self, view: NodeView, request: Request, node: str) -> bool:
        routing = view.rules.routing
        return bool(routing and request.source and self.question.node_with(
            routing.route_to(network_ranges(request.source)).gateway) == node)

    def _leave(self, visits: tuple[Visit, ...], way: Way, doubt: Problem | None, hidden: HiddenClient | None) -> None:
        node, following, cause, bypass = way.visit.node, way.next_node, way.cause, None
        for remark in way.remarks:
            self._remark(node, remark)
        if cause and cause.code in (UNMASQUERADED, NOT_MASQUERADED) and following:
            bypass, cause = Problem(node, cause), None
        if any(visit.node == following and visit.target == way.visit.target for visit in visits):
            cause, following = cause or Cause(
                POD_ROUTE, f"the route to {way.leaving.destination} leads back to {following}",
                fix="Correct the routes of both nodes"), ""
        if cause and cause.outcome == Status.FAILS:
            if doubt:
                self._remark(*doubt)
            if way.bgp_peer and cause.code == NO_PEER_ROUTE:
                self._unlearned.setdefault(way.bgp_peer, []).append((visits, Problem(node, cause)))
                self._arrivals.setdefault(way.bgp_peer, [])
            else:
                self._end(visits, Problem(node, cause))
            return
        if cause and doubt:
            self._remark(node, cause)
        doubt = doubt or (Problem(node, cause) if cause else None)
        if not following:
            self._end(visits, doubt)
            return
        request = way.leaving
        if not request.source:
            self._note(node, "The request is assumed to leave with the primary address of the node")
            request = request._replace(source=next(iter(self.question.addresses_of(node)), ""))
        self._arrivals.setdefault(following, []).append(_Arrival(visits, request, bypass, doubt, way.departure, hidden))

    def _note(self, node: str, text: str) -> None:
        self.notes.setdefault(text, set()).add(node)

    def _remark(self, node: str, cause: Cause) -> None:
        is_risk = cause.outcome == Status.UNKNOWN and not lacks_input(cause)
        findings = self.risks if is_risk else self.remarks
        findings.setdefault(cause.finding([self.question.destination.name]), set()).add(node)

    def _end(self, visits: tuple[Visit, ...], problem: Problem | None) -> None:
        endpoint = next(filter(None, (self.question.endpoints.get(visit.target) for visit in reversed(visits))), None)
        pod = self.question.destination.pods.get(endpoint.ip) if endpoint else None
        title = f"{pod.name if pod else ''} {endpoint.target}".lstrip() if endpoint else ""
        reason = self.question.workloads.no_endpoints
        if reason and problem and problem.cause.code == NO_ENDPOINTS:
            self._remark(*problem)
            problem = Problem(problem.node, reason)
        self._paths.append(Path(visits, title, problem))
