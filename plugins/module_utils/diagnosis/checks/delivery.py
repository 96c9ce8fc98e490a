# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks whether connections to each frontend and endpoint get through a node.

One trace stands for all deliveries of the same kind that no foreign rule and no route on its way can tell from it. So a
node needs a few traces, however many services the cluster has. The codes are those of the judge.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ...finding import BROKEN, Finding
from ...trace.evaluate.connection import Exchange, arrival_interface, connect, sender, with_doubt
from ...trace.evaluate.path import NodePath, as_sent
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.assumptions import Assumption
from ...trace.model.packets import Branch, Observer, Packets
from ...trace.model.ranges import ANY, Ranges, contains, intersect, single, subtract
from ...trace.model.values import LOOPBACK
from ..cause import NOT_DIAGNOSED, UNCERTAIN, Cause, Status
from ..check import Check
from ..clients import NODE_ITSELF, OTHER_NODES, OUTSIDE, PODS, Client, find_clients, peer_nodes, pod_interfaces
from ..drops import NO_ROUTE
from ..frontends import CLUSTER_IP
from ..intent import RESTRICTED, Intent
from ..judge import conditional, judge, lost_hairpin
from ..policies.calico_drops import OLD_CALICO_CHAINS, POD_NOT_PROGRAMMED
from ..policies.denial import NETWORK_POLICY
from ..view import LOCAL_POD, OTHER_HOST, REMOTE_POD, Delivery, NodeView
from .client_addresses import lost_address, must_keep_address

#: How many deliveries are traced at most, in each address family.
MOST_TRACED = 1000
_MOST_POLICY_FIXES = 3
_ITSELF = "the endpoint itself"
_DENIED = "policies that deny clients of services"
_DENIED_OUTSIDE = ("policies that deny clients outside the cluster, whose addresses they see before the pod's own "
                   "node masquerades them")


class _Problem(NamedTuple):
    """What the connections with the same finding have in common."""

    #: Without subjects.
    finding: Finding
    #: For a problem that depends on something unknown: the text that it would have if it were certain.
    if_certain: str = ""
    policies: tuple[str, ...] = ()


class _Affected(NamedTuple):
    """The kinds of clients and the service ports that have a problem."""

    clients: set[str]
    services: set[str]


class _Result(NamedTuple):
    """The problems of a delivery by kind of client, and the ``values`` of all deliveries that have the same."""

    problems: dict[str, _Problem]
    values: list[Ranges]


def _of_family(view: NodeView) -> Iterator[Finding]:
    """Yield one finding for each cause. Raises ``NetfilterError``."""
    problems: dict[_Problem, _Affected] = {}
    for delivery, by_client in _problems_of_deliveries(view):
        if not by_client:
            continue
        # Without a service rule for it, the endpoint may be gone.
        if not view.is_programmed(delivery.values[2]):
            continue
        for client_kind, problem in by_client.items():
            affected = problems.setdefault(_attributed(view, delivery, problem), _Affected(set(), set()))
            affected.clients.add(client_kind)
            affected.services.add(delivery.port.name)
    yield from _with_few_policy_fixes([finding for problem, affected in _without_repetitions(problems).items()
                                       for finding in _findings(problem, affected)])


def _with_few_policy_fixes(findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield the findings. A fix can name a policy, and a cluster with many of them must not get a note for each."""
    fixes = {finding.fix for finding in findings if finding.code == NETWORK_POLICY.name}
    for finding in findings:
        if finding.code == NETWORK_POLICY.name and len(fixes) > _MOST_POLICY_FIXES:
            yield finding._replace(fix="If this is not intended, ask metal.nodenet.explain which policy to change")
        else:
            yield finding


def _problems_of_deliveries(view: NodeView) -> Iterator[tuple[Delivery, Mapping[str, _Problem]]]:
    """Yield each delivery with its problems by kind of client."""
    clients = find_clients(view)
    unchecked = _Problem(NOT_DIAGNOSED.finding(
        f"delivery is not checked, because other rules make more than {MOST_TRACED} distinctions"))
    by_kind: dict[Hashable, list[_Result]] = {}
    traced = 0
    for delivery in view.deliveries:
        if traced >= MOST_TRACED:
            yield delivery, {"": unchecked}
            continue
        results = by_kind.setdefault(_kind_of(view, delivery), [])
        for result in results:
            if all(map(contains, result.values, delivery.values)):
                break
        else:
            traced += 1
            result = _trace(view, delivery, clients)
            results.append(result)
        yield delivery, result.problems


def _kind_of(view: NodeView, delivery: Delivery) -> Hashable:
    """Return all that the result of a trace depends on, besides addresses and ports."""
    port = delivery.port
    is_node = delivery.endpoint_kind == OTHER_HOST and contains(view.hosts, delivery.values[2])
    return (delivery.frontend_kind, delivery.endpoint_kind, port.key.protocol, port.external_policy_local,
            port.is_essential, is_node, is_node and _serves_other_nodes(view, delivery))


def _attributed(view: NodeView, delivery: Delivery, problem: _Problem) -> _Problem:
    """Return a note instead of a problem that the endpoint's node explains: routes to a failed node are withdrawn."""
    peer = delivery.endpoint.node_name
    lacks_route_to_peer = problem.finding.code == NO_ROUTE.name and delivery.endpoint_kind == REMOTE_POD
    if lacks_route_to_peer and view.network.is_ready(peer) is False:
        return _problem_of(Cause(UNCERTAIN, f"no route leads to the pods of {peer}, which is not ready",
                                 fix=f"Check {peer} first"))
    return problem


def _without_repetitions(problems: Mapping[_Problem, _Affected]) -> dict[_Problem, _Affected]:
    """Return the problems without the notes about a cause that certainly breaks some connections."""
    certain = {problem.finding.evidence: problem for problem in problems if problem.finding.severity == BROKEN}
    kept = {}
    for problem, affected in problems.items():
        outage = certain.get(problem.finding.evidence, problem)
        if outage != problem:
            problems[outage].services.update(affected.services)
        elif problem.if_certain not in certain:
            kept[problem] = affected
    return kept


def _findings(problem: _Problem, affected: _Affected) -> Iterator[Finding]:
    finding = problem.finding
    # Their own check can tell a fault from a pod that is just starting.
    if finding.code in (POD_NOT_PROGRAMMED.name, OLD_CALICO_CHAINS.name):
        return
    if problem.policies and finding.code == NETWORK_POLICY.name:
        text = _DENIED_OUTSIDE if OUTSIDE in affected.clients else _DENIED
        yield finding._replace(evidence=text).about(problem.policies)
    if finding.code == RESTRICTED.name:
        who = f"from {' and '.join(sorted(affected.clients))}, "
        finding = finding._replace(evidence=who + finding.evidence).caused_by(finding.culprit, who + finding.symptom)
    yield finding.about(sorted(affected.services))


def _trace(view: NodeView, delivery: Delivery, clients: Mapping[str, Sequence[Client]]) -> _Result:
    rules, observer = view.rules_for(delivery), Observer(view.is_own, [])
    endpoints = view.cluster.endpoints[view.family][delivery.port.key]
    problems = {}
    for kind, sample in _samples(view, delivery, rules, clients).items():
        intent = Intent(view, delivery.port, endpoints, kind, delivery.frontend_kind, delivery.endpoint_kind)
        requests = [_request(rules, delivery, kind, client) for client in sample]
        if problem := _problem_of_sample(intent, rules, requests, observer):
            problems[kind] = problem
    if (delivery.frontend_kind, delivery.endpoint_kind) == (CLUSTER_IP, LOCAL_POD) and (
            problem := _problem_of_hairpin(view, delivery, rules, observer)):
        problems[_ITSELF] = problem
    # An endpoint that is one of the clients has another sample, so it needs its own trace.
    observer.comparisons.extend((single(delivery.values[2]), pod.address) for pod in clients[PODS])
    return _Result(problems, [_equivalent(value, observer) for value in delivery.values])


def _problem_of_hairpin(view: NodeView, delivery: Delivery, rules: RuleSet, observer: Observer) -> _Problem | None:
    """Return a problem if a foreign rule certainly keeps an endpoint from reaching itself.

    Only the request is traced. With the replies, no two endpoints would share a trace.
    """
    pod = single(delivery.values[2])
    if rules.routing and rules.routing.route_to(pod).gateway:
        # The pod is gone, or netfilter does not see its link.
        return None
    link = arrival_interface(rules, pod) if rules.routing else pod_interfaces(view, pod)
    sent = _request(rules, delivery, PODS, Client(pod, link))
    causes = [lost_hairpin(end, view) if with_doubt(rules, Exchange(end)).works else None
              for end in NodePath(rules, False).follow(Branch(sent, steps=(), observer=observer), False)]
    return _problem_of(causes[0]) if causes and causes[0] and all(causes) else None


def _samples(view: NodeView, delivery: Delivery, rules: RuleSet,
             clients: Mapping[str, Sequence[Client]]) -> dict[str, Sequence[Client]]:
    """Return the clients that use a delivery, by kind."""
    frontend, _port, endpoint, _target_port = map(single, delivery.values)
    samples = {PODS: clients[PODS]}
    if delivery.frontend_kind != CLUSTER_IP:
        samples[OUTSIDE] = clients[OUTSIDE]
    elif _serves_other_nodes(view, delivery):
        # Most CNIs masquerade what pods send to a node.
        samples[OTHER_NODES] = [*peer_nodes(view), *clients[OTHER_NODES]]
    elif delivery.endpoint_kind == LOCAL_POD:
        samples[OTHER_NODES] = clients[OTHER_NODES]
    # Whether a pod reaches itself has its own trace.
    samples = {kind: [client for client in sample if client.address != endpoint] for kind, sample in samples.items()}
    knows_own_address = rules.local != LOOPBACK[rules.family]
    if knows_own_address:
        samples[NODE_ITSELF] = [Client(sender(rules, frontend), ANY)]
    return samples


def _request(rules: RuleSet, delivery: Delivery, client_kind: str, client: Client) -> Packets:
    address, port, endpoint, target_port = delivery.values
    # Other nodes have translated the destination already.
    if client_kind == OTHER_NODES:
        address, port = endpoint, target_port
    sent = client.packets(delivery.port.key.protocol, address, port)
    return sent._replace(in_interface=intersect(sent.in_interface, rules.saved_interfaces),
                         out_interface=rules.saved_interfaces)


def _problem_of_sample(intent: Intent, rules: RuleSet, requests: Sequence[Packets],
                       observer: Observer) -> _Problem | None:
    """Return a problem if all clients of a kind fail, or if one gets through and loses its address."""
    failures = []
    for sent in requests:
        exchanges = connect(rules, Branch(sent, observer=observer), intent.client_kind == NODE_ITSELF)
        if failure := _problem(intent, sent, exchanges):
            failures.append(failure)
        elif not must_keep_address(intent):
            return None
        elif loss := lost_address(intent.view, exchanges):
            return _problem_of(loss)
    # A rule about single clients is probably intended.
    if len(failures) < len(requests):
        return None
    # A policy for one client must not hide a fault that stops another one.
    for failure in failures:
        if failure.finding.code != NETWORK_POLICY.name:
            return failure
    return failures[-1] if failures else None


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
        # If one of the ways is unknown or may be intended, so is the failure.
        return _problem_of(min((cause for _branch, cause in failing),
                               key=lambda cause: (cause.outcome != Status.UNKNOWN, cause.code.severity == BROKEN)))
    for branch, cause in failing:
        depends_only_on_chance = not branch.assumptions and as_sent(branch, sent).entered == sent
        if depends_only_on_chance:
            return _problem_of(cause, "at random, ")
    return _conditional_problem(intent.view, failing)


def _conditional_problem(view: NodeView, failing: Sequence[tuple[Branch, Cause]]) -> _Problem | None:
    """Return the problem of connections that fail only under some conditions; None if it is not worth a note."""
    branch, cause = failing[0]
    alike = [other for other, other_cause in failing if other_cause == cause]
    # A condition has no bearing on a failure that happens with both of its answers.
    assumptions = tuple((condition, answer) for condition, answer in branch.assumptions
                        if not _fails_anyway(condition, branch, alike))
    # Without routes, the trace also tries interfaces that the packets never use.
    may_be_impossible = not assumptions and not view.rules.routing
    if may_be_impossible:
        return None
    reported = conditional(cause, branch._replace(assumptions=assumptions), view)
    # The cause would be no outage even if it were certain.
    if reported == cause:
        return None
    if reported.code == UNCERTAIN:
        # Nobody should change a firewall for a rule that may never match.
        return _Problem(reported._replace(fix="").finding(), if_certain=cause.evidence)
    return _Problem(reported.finding())


def _fails_anyway(condition: Assumption, branch: Branch, failing: Sequence[Branch]) -> bool:
    """Return whether the same packets also fail with the other answer to a condition."""
    opposite = {(other, answer != (other == condition)) for other, answer in branch.assumptions}
    return any(other.packets == branch.packets and set(other.assumptions) == opposite for other in failing)


def _problem_of(cause: Cause, prefix: str = "") -> _Problem:
    """Return a problem whose text is the same for all policies, because a cluster can have thousands."""
    if cause.code == NETWORK_POLICY:
        cause = cause._replace(text="network policies deny some clients", step=None)
    return _Problem(cause._replace(text=prefix + cause.text).finding(), policies=cause.policies)


def _equivalent(value: int, observer: Observer) -> Ranges:
    """Return all values for which each comparison has the same result."""
    equivalent, own = ANY, single(value)
    for values in {id(values): values for found, values in observer.comparisons if found == own}.values():
        equivalent = intersect(equivalent, values) if contains(values, value) else subtract(equivalent, values)
    return equivalent


CHECK = Check("delivery", of_family=_of_family)
