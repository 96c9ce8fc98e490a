# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compares the trace of one node with what the Service intends."""

from __future__ import annotations

from collections.abc import Mapping
from ipaddress import ip_address, ip_network
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.judge import _POLICY_CHAIN, _POLICY_TABLE
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.evaluate.balancer import IPVS_TABLE
from ansible_collections.metal.nodenet.plugins.module_utils.trace.model.rules import (
    ACCEPT,
    DNAT,
    DROP,
    NOTRACK,
    REJECT,
    RETURN,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.names import with_port
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.paths import (
    FAILS,
    UNKNOWN,
    End,
    Hop,
    Problem,
    describe_step,
    last_step,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.explain.question import (
    CLUSTER_IP,
    LOAD_BALANCER,
    NODE_PORT,
    Question,
)

_CHECK_PROXY = "Check that kube-proxy runs there and reaches the API server. metal.nodenet.verify shows what differs"
_EXCLUDE = "Exclude the addresses of services from this rule"
_VERBS = {DROP: "dropped", REJECT: "rejected"}
#: Programs that can translate services without rules, by an interface that they create.
_OTHER_PROXIES = {"cilium_host": "Cilium", "bpfin.cali": "Calico's eBPF"}


def target_of(end: End) -> str:
    """Return the address and port that the request has when it leaves a node."""
    return with_port(end["destination"], end["destination_port"])


def find_problem(question: Question, hop: Hop, state: NodeState) -> Problem | None:
    """Return why the path ends at this node without success; None if it goes on, or has reached an endpoint."""
    node, end = hop
    frontend, target = question.frontend, target_of(end)
    translated = target != with_port(frontend.address, frontend.port)
    other = next((name for interface, name in _OTHER_PROXIES.items() if interface in state.interfaces()), "")
    if state.virtual_servers() is None and any(step["chain"] == "KUBE-IPVS-FILTER" or "-CLUSTER-IP " in step["rule"]
                                               for step in end["steps"]):
        other = "IPVS"
    if other and not translated:
        return Problem(UNKNOWN, node, f"no rule translates the {frontend.title}, but {other} can, which is not "
                       "evaluated", "Check the Service with the tools of that proxy")
    if not end["works"]:
        return _stopped(question, hop)
    if target in question.endpoints:
        return None
    if not translated:
        return _untranslated(question, hop)
    step = last_step(end, DNAT)
    if not question.knows_endpoints:
        return Problem(UNKNOWN, node, f"the request goes to {target}, but the endpoints of the Service were not read",
                       "Export the cluster with its EndpointSlices", describe_step(step))
    return Problem(UNKNOWN if end["local"] else FAILS, node,
                   f"the request goes to {target}, which is not an endpoint of the Service",
                   _CHECK_PROXY if _is_of_proxy(step) else _EXCLUDE, describe_step(step))


def _is_of_proxy(step: Mapping[str, Any]) -> bool:
    return bool(step and (step["chain"].startswith("KUBE-") or step["table"].endswith(("kube-proxy", IPVS_TABLE))))


def problem_of(hop: Hop) -> Problem:
    """Return the cause that the trace has found for an end that does not work."""
    cause, step = hop.end["cause"], last_step(hop.end, DROP, REJECT)
    if hop.end["result"] == "unknown":
        return Problem(UNKNOWN, hop.node, cause["text"], "Check what this rule does", direction=cause["direction"])
    text = f"the {cause['direction']} is {_VERBS[step['effect']]}" if step else cause["text"]
    return Problem(FAILS, hop.node, text, cause["fix"], describe_step(step), cause["direction"])


def _stopped(question: Question, hop: Hop) -> Problem:
    problem, step = problem_of(hop), last_step(hop.end, DROP, REJECT)
    if not step:
        return problem
    if _POLICY_TABLE.search(step["table"]) or _POLICY_CHAIN.match(step["chain"]):
        return problem._replace(text=f"a network policy stops the {problem.direction}",
                                fix="If this is not intended, allow the connection in a NetworkPolicy")
    if not last_step(hop.end, DNAT) and _is_of_proxy(step):
        intended = _intended(question, hop.node)
        return intended._replace(rule=problem.rule) if intended else problem._replace(fix=_CHECK_PROXY)
    return problem


def _untranslated(question: Question, hop: Hop) -> Problem | None:
    frontend = question.frontend
    if not hop.end["local"] and question.node_with(frontend.address) not in ("", hop.node):
        return None
    has_ipvs = any("-CLUSTER-IP " in step["rule"] and not step["mismatch"] for step in hop.end["steps"])
    if hop.end["local"] and frontend.kind == CLUSTER_IP and not has_ipvs:
        return Problem(UNKNOWN, hop.node, f"the node itself receives requests for the {frontend.title}",
                       "Check the program that listens there, such as node-local DNS")
    untracked = describe_step(last_step(hop.end, NOTRACK))
    if untracked:
        return Problem(FAILS, hop.node, "the request is not tracked, so no rule can translate it",
                       _EXCLUDE, untracked)
    early = next(filter(_skips_translation, hop.end["steps"]), None)
    if early:
        return Problem(FAILS, hop.node, "a rule accepts the request before it is translated",
                       _EXCLUDE, describe_step(early))
    hint = ". Also check kube-proxy's option nodePortAddresses" if frontend.kind == NODE_PORT else ""
    return _intended(question, hop.node) or Problem(FAILS, hop.node, f"no rule translates the {frontend.title}",
                                                    _CHECK_PROXY + hint)


def _skips_translation(step: Mapping[str, Any]) -> bool:
    return bool("nat" in step["table"].split() and step["hook"] in ("PREROUTING", "OUTPUT") and step["position"]
                and not _is_of_proxy(step)) and (
        step["effect"] == ACCEPT or (step["effect"] == RETURN and step["chain"] == step["hook"]))


def _intended(question: Question, node: str) -> Problem | None:
    """Return why the Service itself refuses the connection on a node; None if it does not."""
    kind, port = question.frontend.kind, question.frontend.service
    usable = [one for one in question.endpoints.values() if one.ready or (one.serving and one.terminating)]
    if not usable:
        return Problem(FAILS, node, "the Service has no ready endpoint",
                       "Check the selector of the Service, and whether its pods are ready")
    ranges = [one.text for one in port.load_balancer_source_ranges]
    addresses = [question.address] if question.address else question.addresses_of(node)
    if kind == LOAD_BALANCER and ranges and not any(
            ip_address(address) in ip_network(one) for one in ranges for address in addresses):
        return Problem(FAILS, node, f"the Service accepts only the sources {', '.join(ranges)}",
                       "Add the source to spec.loadBalancerSourceRanges")
    policy, is_local = (("internalTrafficPolicy", port.internal_policy_local) if kind == CLUSTER_IP
                        else ("externalTrafficPolicy", port.external_policy_local))
    if is_local and all(one.node_name != node for one in usable):
        return Problem(FAILS, node, f"the Service has {policy} Local, and no ready endpoint on this node",
                       f"Use a node that has an endpoint, or set spec.{policy} to Cluster")
    return None
