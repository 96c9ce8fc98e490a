# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Looks for the destination among the floating IPs in the rules of nodes, if neither inventory nor objects locate it.

Each node on the path is searched. Other nodes are read only if there is a reason to expect a floating IP on them.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from ....module_utils.diagnosis.cause import Cause, Status
from ....module_utils.diagnosis.frontends import FLOATING_IP, HOST_PORT, OUTSIDE_HOST, POD
from ....module_utils.felix.floating_ips.chains import mappings_in
from ....module_utils.messages import first_names
from ....module_utils.netfilter.errors import NetfilterError
from ....module_utils.netfilter.kernel.programs import FELIX_PROGRAMS
from ....module_utils.netfilter.nftables.own_table import FIP_DNAT
from ....module_utils.node_state.state import NodeState
from ....module_utils.reconcile.all_rules import read_all_rules
from ....module_utils.reconcile.drift import NOT_DELIVERED
from .question.floating_ips import MappingOrigin, NodeMapping
from .question.names import canonical
from .question.question import Question


@dataclass
class RuleSearch:
    """The search of one run. It outlasts the question, which is asked again after each mapping that is found."""

    #: The option of ``_explain_step``.
    via: str = ""
    mappings: list[NodeMapping] = field(default_factory=list)
    #: Whether the question does not know the last of the mappings yet.
    has_news: bool = False
    #: For each node that was tried, whether its rules could be read.
    searched: dict[str, bool] = field(default_factory=dict)
    #: Whether a node has Calico's NAT rules that need not follow from the objects of the question.
    has_sign: bool = False

    def inspect(self, question: Question, node: str, state: NodeState | Cause) -> None:
        """Search the rules of a node. ``state``: a cause if the node could not be read."""
        if node in self.searched or not _is_open(question):
            return
        self.searched[node] = False
        if isinstance(state, Cause):
            return
        try:
            models = read_all_rules(state, question.frontend.family, ())[0].models.values()
            chains = [(name, rules) for model in models for name, rules in model.chains.items()
                      if "cali-" in name or name == FIP_DNAT]
            follows_objects = bool(question.workloads.by_node and state.programs(FELIX_PROGRAMS))
        except NetfilterError:
            return
        self.searched[node] = not state.lacks_rules(question.frontend.family)
        self.has_sign = self.has_sign or (bool(chains) and not follows_objects)
        if internal := _translations(chains).get(question.frontend.address):
            self.mappings.append(NodeMapping(MappingOrigin.RULES, node, internal))
            self.has_news = True

    def next_node(self, question: Question, is_available: Callable[[str], bool], max_nodes: int) -> str:
        """Return a node to search after those on the path; empty if the search has ended."""
        if not _is_open(question) or len(self.searched) >= max_nodes:
            return ""
        mapping = question.destination.mapping
        if mapping and mapping.internal:
            # If the node of the pod has the mapping too, clients are taken to arrive there.
            candidates = [mapping.pod_node]
        elif question.destination.awaits_search:
            candidates = [self.via, *sorted(question.nodes)]
        elif question.frontend.kind in (OUTSIDE_HOST, POD) and question.source.node:
            # To read only some nodes of a large cluster would delay each question about a host outside, for little.
            is_worthwhile = self.has_sign and len(question.nodes) <= max_nodes
            candidates = [self.via, *(sorted(question.nodes) if is_worthwhile else ())]
        else:
            candidates = []
        return next((node for node in candidates if node and node not in self.searched and is_available(node)), "")

    def concluded(self, question: Question) -> Question:
        """Return a question that has awaited the search in vain. Raises ``ValueError`` if it has no answer."""
        mapping, address = question.destination.mapping, question.frontend.address
        unread = [node for node in sorted(question.nodes) if not self.searched.get(node)]
        scope = f"The rules of {first_names(unread)} were not read" if unread else ""
        if mapping is None:
            raise ValueError(
                f"destination: neither {address} nor the source {question.source.title} belongs to the cluster, and no "
                f"such floating IP was found. {scope}{'. ' if scope else ''}If a node translates the address or routes "
                "between them, name it in nodenet_via")
        family = question.frontend.family
        text = f"the cluster's objects have no running pod {mapping.pod_name} with an {family} address"
        fix = "Check the name in calico_nat_floating_ip_mappings, and that the pod runs. Export the Pods again"
        if unread:
            problem = Cause(NOT_DELIVERED, f"{text}, and no rule for its {FLOATING_IP} was found. {scope}",
                            outcome=Status.UNKNOWN, fix=fix)
        else:
            problem = Cause(NOT_DELIVERED, f"no rule on any node translates the {FLOATING_IP}, and {text}",
                            fix=f"{fix}, and apply the inventory")
        return question._replace(destination=question.destination._replace(problem=problem, awaits_search=False))


def _translations(chains: Iterable[tuple[str, Iterable[str]]]) -> dict[str, str]:
    """Return the internal address of each floating IP in some chains, which come with their names."""
    mappings = mappings_in(rule for name, rules in chains if name.endswith(FIP_DNAT) for rule in rules)
    return {canonical(external): canonical(internal) for external, internal in mappings.items()}


def _is_open(question: Question) -> bool:
    """Return whether the rules of a node can tell more about the destination than the question knows."""
    destination, frontend = question.destination, question.frontend
    if destination.awaits_search:
        return True
    if destination.mapping:
        return destination.mapping.origin is MappingOrigin.RULES
    has_owner = frontend.service or frontend.kind == HOST_PORT or destination.pods or len(destination.frontends) > 1
    return not (has_owner or destination.problem)
