# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Prepares the state of a node for the judge and the checks, as an audit does."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, NamedTuple

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from .....module_utils.audit.comparison import Comparison
from .....module_utils.commands.node_audit import STATE_REQUEST, AuditRequest
from .....module_utils.diagnosis.cause import NOT_DIAGNOSED
from .....module_utils.diagnosis.diagnosis import node_findings, read_view
from .....module_utils.diagnosis.view import NodeView
from .....module_utils.finding import Finding
from .....module_utils.kube_proxy.arguments import ProxyParams
from .....module_utils.kube_proxy.detect.cluster import configured_gates
from .....module_utils.kube_proxy.detect.running import ask_proxy
from .....module_utils.kube_proxy.gates import version_with_gates
from .....module_utils.kube_proxy.modes import mode_of_rules
from .....module_utils.kube_proxy.module import KUBE_NAT_CHAINS, options_for
from .....module_utils.kube_proxy.options import IPVS, MODES
from .....module_utils.netfilter.errors import NetfilterError
from .....module_utils.node_state.parts.addresses import ADDRESSES
from .....module_utils.node_state.parts.network import NETWORK
from .....module_utils.node_state.state import NodeState
from .....module_utils.reconcile.all_rules import missing_parts
from .....module_utils.reconcile.backends import PROXY_CHAINS, audit_context
from ..question.question import Question

_CHECKED_OPTIONS = ("mode", "backend", "detect_local", "masquerade_all", "nodeport_addresses", "feature_gates")


class OpenedNode(NamedTuple):
    """A node in the family of a question."""

    view: NodeView
    #: What the traces cannot take into account.
    notes: list[str]
    #: Those that concern each connection on the node.
    findings: list[Finding]


def proxy_params(options: Mapping[str, Any]) -> ProxyParams:
    """Convert those options of ``kube_nat_chains`` that the checks use. Raises ``ValueError``."""
    checked = ArgumentSpecValidator(ProxyParams.argument_spec()).validate(
        {name: value for name, value in options.items() if name in _CHECKED_OPTIONS})
    if checked.error_messages:
        raise ValueError("; ".join(checked.error_messages))
    return ProxyParams.from_params(checked.validated_parameters, check_mode=True)


def state_request(question: Question, state_dir: str | None = None) -> AuditRequest:
    """Return the request that reads a node for a question. ``state_dir``: that of the node, if it is set."""
    port = question.frontend.service.health_check_node_port if question.frontend.service else 0
    addresses, uids = [question.address, *(endpoint.ip for endpoint in question.endpoints.values())], question.uids
    return STATE_REQUEST._replace(health_ports=[port] if port and not question.source.node else (),
                                  pods={address: uids.get(address, "") for address in addresses if address},
                                  state_dir=state_dir or STATE_REQUEST.state_dir)


def open_node(question: Question, node: str, state: NodeState, given: ProxyParams) -> OpenedNode:
    """Return a node with the options that are given or detected. Raises ``NetfilterError``."""
    params = replace(given, node_name=node, layout=question.cluster.version.name,
                     node_addresses=None if state.has(ADDRESSES) else question.addresses_of(node))
    context, findings = audit_context(params, (), state, PROXY_CHAINS), []
    try:
        detected = Comparison(KUBE_NAT_CHAINS, params, ()).detect(context).params
        gates = detected.feature_gates
        if not gates and given.feature_gates is None and ask_proxy(state) is None:
            gates = configured_gates(question.objects)
        cluster = question.cluster._replace(version=version_with_gates(params.layout, gates or {}))
        options = options_for(detected, cluster, context)
    except (NetfilterError, ValueError) as error:
        # The trace needs no options, because it follows the current rules.
        findings.append(NOT_DIAGNOSED.finding(f"the options of kube-proxy could not be checked: {error}"))
        detected, cluster, options = params, question.cluster, options_for(params, question.cluster, context)
    mode = detected.mode if detected.mode in (*MODES, IPVS) else mode_of_rules(state).name
    view, notes = read_view(context, mode, question.frontend.family, cluster, options,
                            [*question.pools, *_routed_to_nodes(question, state), *_named_pods(question)],
                            objects=question.objects)
    return OpenedNode(view, [*notes, *missing_parts(state, view.rules)], [*findings, *node_findings(context, mode)])


def _named_pods(question: Question) -> list[str]:
    """Return the addresses of the pods in a question that has no service port to tell them."""
    addresses = [*question.destination.pods, *(question.source.addresses if question.source.pod else ())]
    return [] if question.frontend.service else [address for address in addresses if not question.node_with(address)]


def _routed_to_nodes(question: Question, state: NodeState) -> list[str]:
    """Return the networks whose gateway is a node. They stand for the pods of all the services that were not read."""
    addresses = {address for node in question.nodes.values() for address in node.addresses}
    return [route.network for route in state.read(NETWORK).routes.get(question.frontend.family, ())
            if route.gateway in addresses and not route.network.endswith("/0")]
