# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Follows a connection from node to node."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.commands.packet_trace import trace_state
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.links import (
    lost_reply,
    outer_packets,
    unusual_route,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.paths import (
    FAILS,
    UNKNOWN,
    End,
    Hop,
    Path,
    Problem,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.problems import find_problem, problem_of, target_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.question import Question

_OPEN_FIELDS = "the source address or an interface"
#: A port that Linux gives to clients. If it were left open, each rule that closes a port could match the reply.
_SOURCE_PORT = 47123


class NotRead(Exception):
    """The state of a node is not available. The arguments are the reason and the fix."""


class Follower:
    """Finds all paths of one connection."""

    def __init__(self, question: Question, state_of: Callable[[str], NodeState]) -> None:
        """``state_of`` is called only for nodes that the request reaches, and can raise :class:`NotRead`."""
        self._question, self._state_of = question, state_of
        self._traces: dict[object, list[End]] = {}
        #: What the traces could not take into account, with the nodes.
        self.notes: dict[str, set[str]] = {}

    def paths(self) -> list[Path]:
        """Return the paths, those that fail first."""
        question, frontend = self._question, self._question.frontend
        packet = {"source": question.address or "node", "destination": frontend.address,
                  "destination_port": frontend.port, "protocol": frontend.service.key.protocol}
        found = self._enter((), question.source.node or frontend.node, packet)
        return sorted(found, key=lambda path: (path.status != FAILS, path.status != UNKNOWN, len(path.assumptions)))

    def _trace(self, node: str, packet: Mapping[str, Any]) -> list[End]:
        key = (node, *packet.items())
        if key not in self._traces:
            result = trace_state(self._state_of(node), {
                **packet, "source_port": _SOURCE_PORT, "node_addresses": self._question.addresses_of(node)})
            self._traces[key] = _with_open_fields(result["ends"])
            for text in result["notes"]:
                self.notes.setdefault(text, set()).add(node)
        return self._traces[key]

    def _enter(self, before: tuple[Hop, ...], node: str, packet: Mapping[str, Any]) -> Iterator[Path]:
        ends: list[End] = []
        try:
            ends = self._trace(node, packet)
            problem = self._link_problem(before[-1], node) if before else None
        except NotRead as error:
            problem = Problem(UNKNOWN, node, *error.args)
        except NetfilterError as error:
            problem = Problem(UNKNOWN, node, f"the rules could not be evaluated: {error}", "")
        if problem:
            yield self._path((*before, Hop(node, {})), problem)
            return
        for end in ends:
            yield from self._leave((*before, Hop(node, end)), packet)

    def _leave(self, hops: tuple[Hop, ...], packet: Mapping[str, Any]) -> Iterator[Path]:
        question, (node, end) = self._question, hops[-1]
        endpoint = question.endpoints.get(target_of(end))
        owner = question.node_with(end["destination"]) or (endpoint.node_name if endpoint else "")
        problem = find_problem(question, hops[-1], self._state_of(node)) or self._route_problem(hops[-1], packet, owner)
        following = question.node_with(end["gateway"]) or owner
        if problem or end["local"] or following == node:
            yield self._path(hops, problem)
        elif not following:
            self._note(node, f"The endpoint {target_of(end)} is on no known node, so the path ends here")
            yield self._path(hops, None)
        elif any(hop.node == following and target_of(hop.end) == target_of(end) for hop in hops):
            yield self._path(hops, Problem(FAILS, node, f"the route to {end['destination']} leads back to {following}",
                                           "Correct the routes of both nodes"))
        else:
            if end["gateway"] and not question.node_with(end["gateway"]):
                self._note(node, f"The gateway {end['gateway']} is assumed to lead to {following}")
            yield from self._enter(hops, following, {
                **packet, "source": end["source"] or self._own_address(node), "destination": end["destination"],
                "destination_port": end["destination_port"]})

    def _own_address(self, node: str) -> str | None:
        self._note(node, "The request is assumed to leave with the primary address of the node")
        return next(iter(self._question.addresses_of(node)), None)

    def _route_problem(self, hop: Hop, packet: Mapping[str, Any], owner: str) -> Problem | None:
        question, state = self._question, self._state_of(hop.node)
        if question.source.node and packet["source"] == question.address:
            back = unusual_route(question, hop.node, state, question.address, question.source.node)
            if back:
                return back._replace(direction="reply")
        return unusual_route(question, hop.node, state, hop.end["destination"], owner) if owner else None

    def _link_problem(self, hop: Hop, following: str) -> Problem | None:
        return self._tunnel_problem(hop, following) or lost_reply(
            self._question, hop, self._state_of(hop.node), self._state_of(following))

    def _tunnel_problem(self, hop: Hop, following: str) -> Problem | None:
        tunnel = hop.end["out_interface"]
        for node, packet in outer_packets(self._question, hop.node, self._state_of(hop.node), tunnel, following):
            ends = self._trace(node, packet)
            # Each direction of a tunnel is a flow of its own, without replies.
            stopped = [end for end in ends if end["cause"] and end["cause"]["direction"] == "request"]
            if stopped:
                problem = problem_of(Hop(node, stopped[0]))
                return problem._replace(
                    status=problem.status if len(stopped) == len(ends) else UNKNOWN,
                    text=f"outer packets of the tunnel {tunnel} from {packet['source']}: {problem.text}")
        return None

    def _note(self, node: str, text: str) -> None:
        self.notes.setdefault(text, set()).add(node)

    def _path(self, hops: tuple[Hop, ...], problem: Problem | None) -> Path:
        found = (self._question.endpoints.get(target_of(hop.end)) for hop in reversed(hops) if hop.end)
        endpoint = next(filter(None, found), None)
        title = f"{self._question.pods.get(endpoint.ip, '')} {endpoint.target}".lstrip() if endpoint else ""
        return Path(hops, title, problem)


def _with_open_fields(ends: list[End]) -> list[End]:
    """Add an assumption to ends that differ by a field that the packet leaves open. Their shares exceed 100 %."""
    shares = [end["percent"] for end in ends if not any(one["matches"] for one in end["assumptions"])]
    # Each share is rounded to one decimal.
    if sum(shares) <= 100 + 0.1 * len(shares):
        return ends
    return [{**end, "assumptions": [*end["assumptions"], {"condition": _OPEN_FIELDS, "matches": None}]} for end in ends]
