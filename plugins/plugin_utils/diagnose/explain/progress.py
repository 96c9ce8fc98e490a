# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps a question and its paths from one task of the playbook to the next."""

from __future__ import annotations

import pickle
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any
from uuid import UUID, uuid4

from ....module_utils.commands.node_audit import state_in
from ....module_utils.diagnosis.cause import NOT_DIAGNOSED, Cause
from ....module_utils.diagnosis.frontends import OUTSIDE_HOST
from ....module_utils.kube_proxy.arguments import ProxyParams
from ....module_utils.messages import short_repr
from ....module_utils.netfilter.errors import NetfilterError
from ....module_utils.node_state.state import NodeState
from ....module_utils.probes.model import ProbeRequest, ProbeResponse
from ...common.bundles.saves import find_node
from ...common.bundles.states import saved_state
from ...common.files import write_private
from ...common.report.results import results_folder
from .client import client_lines
from .path.follow import Follower
from .probes import Probes
from .question.question import Question
from .resolving import NameLookup
from .rule_search import RuleSearch


@dataclass
class Progress:
    """Its file is in Ansible's private temporary directory, and lasts only as long as the run."""

    follower: Follower
    #: The options of ``_explain_step``. Without ``connect``, there are no probes.
    saves: str | None
    probes: Probes | None
    max_nodes: int
    dest: str | None
    #: Set until the source's node has resolved the destination.
    lookup: NameLookup | None = None
    #: By node: its packed response, or why it could not be read. A path can return to a node.
    responses: dict[str, str | Cause] = field(default_factory=dict)
    #: The current round of watching: the requests that are left, and the responses, both by node.
    requests: dict[str, ProbeRequest] = field(default_factory=dict)
    results: dict[str, ProbeResponse | str] = field(default_factory=dict)
    search: RuleSearch = field(default_factory=RuleSearch)
    #: The node that is read next only for the search.
    searching: str = ""
    #: The options of the first step without the cluster, to ask again when the search has found a floating IP.
    options: dict[str, Any] = field(default_factory=dict)
    name: str = field(default_factory=lambda: uuid4().hex)

    def save(self) -> None:
        """Write the file. Raises ``OSError``."""
        write_private(str(results_folder(f"explain-{self.name}")), pickle.dumps(self))

    @staticmethod
    def load(name: str) -> Progress:
        """Read what an earlier task has saved. Raises ``ValueError``."""
        try:
            found: Progress = pickle.loads(results_folder(f"explain-{UUID(name).hex}").read_bytes())
        except (OSError, ValueError):
            raise ValueError(f"question: {short_repr(name)} is not the result of an earlier step") from None
        return found

    def advance(self, host_of: Callable[[str], str], params_of: Callable[[str], ProxyParams]) -> dict[str, str]:
        """Follow the connection as far as the states of nodes are there. Return the hosts to read next, by node.

        Ask the question again if the search then has news. Raises ``ValueError``.
        """
        if self.lookup:
            return {self.lookup.node: host_of(self.lookup.node)}
        unread: dict[str, str] = {}
        while node := next((node for node in self.follower.waiting if node not in unread), ""):
            if self.saves or node in self.responses:
                state = self._state(node)
                self.search.inspect(self.follower.question, node, state)
                if self.search.has_news:
                    return {}
                if isinstance(state, Cause):
                    self.follower.give_up(node, state)
                else:
                    self.follower.enter(node, state, params_of(node))
            elif len(self.responses) + len(unread) >= self.max_nodes:
                self.follower.give_up(node, Cause(
                    NOT_DIAGNOSED, f"not read, because nodenet_max_nodes is {self.max_nodes}",
                    fix="Increase nodenet_max_nodes"))
            elif host := host_of(node):
                unread[node] = host
            else:
                self.follower.give_up(node, Cause(
                    NOT_DIAGNOSED, "the node is not among the hosts of this run",
                    fix="Add it to the inventory and to --limit. If its host has another name, set node_name"))
        return unread or self._search_on(host_of)

    def receive(self, node: str, response: str | Cause) -> None:
        """Take the packed state of a node, or why it could not be read."""
        if node != self.searching:
            self.responses[node] = response
            return
        self.searching = ""
        state = response if isinstance(response, Cause) else state_in(response)
        self.search.inspect(self.follower.question, node, state)

    def _search_on(self, host_of: Callable[[str], str]) -> dict[str, str]:
        """Search the nodes that are not on the path. Return the host to read next, by its node."""
        question = self.follower.question
        while not self.search.has_news:
            node = self.search.next_node(question, lambda name: bool(self.saves or host_of(name)), self.max_nodes)
            if not node:
                self._end_search(question)
                break
            if not self.saves:
                self.searching = node
                return {node: host_of(node)}
            self.search.inspect(question, node, self._state(node))
        return {}

    def _end_search(self, question: Question) -> None:
        if question.destination.awaits_search:
            self.follower, self.probes = Follower(self.search.concluded(question)), None
        elif self.search.via and question.source.node not in ("", self.search.via) and (
                question.frontend.kind == OUTSIDE_HOST):
            raise ValueError(f"via: {question.source.title} does not use {self.search.via} to reach "
                             f"{question.destination.title}")

    def follow_sightings(self) -> None:
        """Begin the prediction again if a client outside was only seen to arrive at other nodes than it assumes."""
        question = self.follower.question
        if question.source.node or not (self.probes and self.probes.pursuit):
            return
        entries = [path.request[0].node for path in self.probes.pursuit.paths if path.request]
        if entries and question.frontend.node not in entries:
            self.follower = Follower(question.arriving_at(entries[0]))

    def watch(self, host_of: Callable[[str], str], show: Callable[[str], None]) -> dict[str, str]:
        """Go on with the real connections when all nodes were read. Return the hosts that have a request, by node."""
        if self.probes is None:
            return {}
        question = self.follower.question
        pursuit = self.probes.pursuit or self.probes.pursue(question, self.follower.paths, self.max_nodes)
        while not self.requests:
            if self.results:
                pursuit.receive(self.results)
            if pursuit.awaits_client:
                show("\n".join(client_lines(question, pursuit)))
                time.sleep(pursuit.client_seconds)
            requests = pursuit.next_requests()
            self.results = {node: reason for position, node in enumerate(requests)
                            if (reason := self._obstacle(node, position, host_of))}
            self.requests = {node: request for node, request in requests.items() if node not in self.results}
            if not requests:
                break
        return {node: host_of(node) for node in self.requests}

    def _obstacle(self, node: str, position: int, host_of: Callable[[str], str]) -> str:
        """Return why a node cannot watch; usually empty."""
        if isinstance(self.responses.get(node), Cause):
            return "the node could not be read"
        if position >= self.max_nodes:
            return f"nodenet_max_nodes is {self.max_nodes}"
        return "" if host_of(node) else "the node is not among the hosts of this run"

    def _state(self, node: str) -> NodeState | Cause:
        """Return the state of a node that was saved or read, or why there is none."""
        if not self.saves:
            response = self.responses[node]
            return response if isinstance(response, Cause) else state_in(response)
        try:
            saved = find_node(self.saves, node)
            return saved_state(saved) if saved.files else Cause(
                NOT_DIAGNOSED, f"{self.saves} has no files of this node", fix="Save its rules there")
        except NetfilterError as error:
            return Cause(NOT_DIAGNOSED, f"the rules could not be evaluated: {error}")
