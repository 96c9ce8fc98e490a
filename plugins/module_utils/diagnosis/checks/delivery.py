# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks whether connections to each frontend and endpoint get through a node.

One trace stands for all deliveries of the same kind that no foreign rule and no route on its way can tell from it. So a
node needs a few traces, however many services the cluster has. The codes are those of the judge.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ...finding import BROKEN, Code, Finding
from ...trace.evaluate.connection import Exchange, connect, sender
from ...trace.evaluate.path import as_sent
from ...trace.model.assumptions import Assumption
from ...trace.model.packets import Branch, Observer, Packets
from ...trace.model.ranges import ANY, Ranges, contains, intersect, single, subtract
from ...trace.model.values import LOOPBACK
from ..cause import NOT_DIAGNOSED, UNCERTAIN, UNKNOWN, Cause
from ..check import Check
from ..clients import NODE_ITSELF, OTHER_NODES, OUTSIDE, PODS, Client, find_clients, peer_nodes
from ..frontends import CLUSTER_IP
from ..intent import RESTRICTED, Intent
from ..judge import conditional, judge
from ..policies.calico_drops import OLD_CALICO_CHAINS, POD_NOT_PROGRAMMED
from ..policies.denial import NETWORK_POLICY
from ..view import LOCAL_POD, Delivery, NodeView

#: How many deliveries are traced at most, in each address family.
MOST_TRACED = 1000
_DENIED = "policies that deny clients of services"
_DENIED_OUTSIDE = ("policies that deny clients outside the cluster, whose addresses they see before the pod's own "
                   "node masquerades them")


class _Problem(NamedTuple):
    """What the connections with the same finding have in common."""

    code: Code
    text: str
    #: For a problem that depends on something unknown: the text that it would have if it were certain.
    if_certain: str = ""
    policies: tuple[str, ...] = ()


#: For each problem, the kinds of clients and the service ports that have it.
_Problems = dict[_Problem, tuple[dict[str, None], set[str]]]


class _Result(NamedTuple):
    """The problems of a delivery by kind of client, and the ``values`` of all deliveries that have the same."""

    problems: dict[str, _Problem]
    values: list[Ranges]


def _of_family(view: NodeView) -> Iterator[Finding]:
    """Yield one finding for each cause. Raises ``NetfilterError``."""
    clients = find_clients(view)
    known: dict[object, list[_Result]] = {}
    problems: _Problems = {}
    traced = 0
    for delivery in view.deliveries:
        port = delivery.port
        results = known.setdefault((delivery.frontend_kind, delivery.endpoint_kind, port.key.protocol,
                                    port.external_policy_local, port.is_essential, _serves_other_nodes(view, delivery),
                                    contains(view.hosts, delivery.values[2])), [])
        result = None
        if traced < MOST_TRACED:
            result = next((one for one in results if all(map(contains, one.values, delivery.values))), None)
            if result is None:
                traced += 1
                result = _trace(view, delivery, clients)
                results.append(result)
        found = result.problems if result else {"": _Problem(NOT_DIAGNOSED, (
            f"delivery is not checked, because other rules make more than {MOST_TRACED} distinctions"))}
        if found and view.is_programmed(delivery.values[2]):
            for client, problem in found.items():
                kinds, services = problems.setdefault(problem, ({}, set()))
                kinds[client] = None
                services.add(port.name)
    yield from _findings(problems)


def _findings(problems: _Problems) -> Iterator[Finding]:
    """Yield the findings. A cause that certainly breaks some connections is not also mentioned in a note."""
    certain = {one.text: one for one in problems if one.code.severity == BROKEN}
    for problem in [one for one in problems if certain.get(one.text, one) != one]:
        problems[certain[problem.text]][1].update(problems.pop(problem)[1])
    for problem in [one for one in problems if one.if_certain in certain]:
        del problems[problem]
    for (code, text, _if_certain, policies), (clients, services) in problems.items():
        if code in (POD_NOT_PROGRAMMED, OLD_CALICO_CHAINS):
            # Their own check can tell a fault from a pod that is just starting.
            continue
        if policies:
            yield code.finding(_DENIED_OUTSIDE if OUTSIDE in clients else _DENIED, policies)
        who = f"from {' and '.join(sorted(clients))}, " if code == RESTRICTED else ""
        yield code.finding(who + text, sorted(services))


def _trace(view: NodeView, delivery: Delivery, clients: Mapping[str, Sequence[Client]]) -> _Result:
    rules, observer = view.rules_for(delivery), Observer(view.is_own, [])
    frontend, endpoint = single(delivery.values[0]), single(delivery.values[2])
    samples = {**clients, NODE_ITSELF: [Client(sender(rules, frontend), ANY)]}
    if delivery.frontend_kind == CLUSTER_IP:
        del samples[OUTSIDE]
    if _serves_other_nodes(view, delivery):
        # Most CNIs masquerade what pods send to a node.
        samples[OTHER_NODES] = [*peer_nodes(view), *samples[OTHER_NODES]]
    elif (delivery.frontend_kind, delivery.endpoint_kind) != (CLUSTER_IP, LOCAL_POD):
        del samples[OTHER_NODES]
    if rules.local == LOOPBACK[rules.family]:
        del samples[NODE_ITSELF]
    problems: dict[str, _Problem] = {}
    for kind, sample in samples.items():
        intent = Intent(view, delivery.port, view.cluster.endpoints[view.family][delivery.port.key], kind,
                        delivery.frontend_kind, delivery.endpoint_kind)
        # Other nodes have translated the destination already.
        address, port = delivery.values[2:] if kind == OTHER_NODES else delivery.values[:2]
        for client in (one for one in sample if one.address != endpoint or kind == NODE_ITSELF):
            sent = client.packets(delivery.port.key.protocol, address, port)
            sent = sent._replace(in_interface=intersect(sent.in_interface, rules.saved_interfaces),
                                 out_interface=rules.saved_interfaces)
            problem = _problem(intent, sent, connect(rules, Branch(sent, observer=observer), kind == NODE_ITSELF))
            if problem is None:
                problems.pop(kind, None)
                break
            if kind not in problems or problems[kind].code == NETWORK_POLICY:
                problems[kind] = problem
    observer.comparisons.extend((endpoint, one.address) for one in clients[PODS])
    return _Result(problems, [_equivalent(value, observer) for value in delivery.values])


def _serves_other_nodes(view: NodeView, delivery: Delivery) -> bool:
    """Return whether the endpoint is this node itself, and other nodes send connections to it."""
    return delivery.frontend_kind == CLUSTER_IP and not delivery.port.internal_policy_local and (
        contains(view.rules.local, delivery.values[2]) and contains(view.node_addresses, delivery.values[2]))


def _problem(intent: Intent, sent: Packets, exchanges: Sequence[Exchange]) -> _Problem | None:
    """Return what is wrong with all ways of a client's connections together; None if they are delivered."""
    failing = [(exchange.request.branch, cause) for exchange in exchanges if (cause := judge(exchange, intent))]
    if not failing:
        return None
    if len(failing) == len(exchanges):
        # If one of the ways may be intended, the failure may be.
        return _merged(min((cause for _branch, cause in failing),
                           key=lambda cause: (cause.outcome != UNKNOWN, cause.code.severity == BROKEN)))
    for branch, cause in failing:
        if not branch.assumptions and as_sent(branch, sent).entered == sent:
            return _Problem(cause.code, f"at random, {_merged(cause).text}")
    branch, cause = failing[0]
    # A condition has no bearing on a failure that happens with both of its answers.
    branch = branch._replace(assumptions=tuple(
        (condition, answer) for condition, answer in branch.assumptions
        if not _fails_anyway(condition, branch, [other for other, same in failing if same == cause])))
    reported = conditional(cause, branch, intent.view)
    if reported == cause or not (branch.assumptions or intent.view.rules.routing):
        return None
    return _Problem(reported.code, reported.evidence, cause.evidence if reported.code == UNCERTAIN else "")


def _fails_anyway(condition: Assumption, branch: Branch, failing: Sequence[Branch]) -> bool:
    """Return whether the same packets also fail with the other answer to a condition."""
    opposite = {(other, answer != (other == condition)) for other, answer in branch.assumptions}
    return any(other.packets == branch.packets and set(other.assumptions) == opposite for other in failing)


def _merged(cause: Cause) -> _Problem:
    """Return a problem whose text is the same for all policies, because a cluster can have thousands."""
    text = "network policies deny some clients" if cause.code == NETWORK_POLICY else cause.evidence
    return _Problem(cause.code, text, policies=cause.policies)


def _equivalent(value: int, observer: Observer) -> Ranges:
    """Return all values for which each comparison has the same result."""
    equivalent, own = ANY, single(value)
    for values in {id(values): values for found, values in observer.comparisons if found == own}.values():
        equivalent = intersect(equivalent, values) if contains(values, value) else subtract(equivalent, values)
    return equivalent


CHECK = Check("delivery", of_family=_of_family)
