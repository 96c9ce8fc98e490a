# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides what a user's scenario tests, and describes that."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import ip_network
from typing import Any

from ansible.module_utils.common.validation import check_type_list

from ...module_utils.expectations.layout import is_within, of_family, valid_networks
from ...module_utils.messages import join_first, one_line, printable
from ...module_utils.netfilter.model import FAMILIES
from ...module_utils.trace.compare.effects import LOSSES
from ..common.variables.entry_lists import EXPECT, parts_of
from .checks import Check, Checks, FailureCause
from .choice import HostChoice, choose_hosts
from .earlier import (
    EarlierNode,
    changes_of,
    left_by_pods,
    pod_changes,
    unseen_moves,
    weaker_checks,
    writer_changes,
)
from .entries.calico import AddressClaim, CalicoChecks, add_lacking_mappings
from .entries.egress import add_entries_without_pods, add_shared_addresses
from .entries.ingress import IngressChecks
from .expected import NodeExpectations, add_unsent, groups_of
from .export import Export, Item, name_of
from .kept_proxy import Canaries, canaries_of, has_services, nodes_with_stand_in, stand_in_options
from .network import GATEWAY, Network, with_pods
from .nodes import Node, find_nodes, machine_warnings
from .playbook.own_tasks import export_of
from .services import ServiceChecks, choose_services
from .settings import ScenarioError, Settings
from .variables import TASKS, UNLISTED, WITHOUT_EXPORT

NO_RULES = "there is nothing to test, because no host with a container gets rules"
_SHOWN = 8
_FAILURES = {"refused": "a refusal", "dropped": "no answer", "blocked": "a refusal or no answer",
             "no_reply_from": "no reply"}


@dataclass(frozen=True)
class Plan:
    """The nodes, their network and the checks."""

    hosts: HostChoice
    network: dict[str, dict[str, Any]]
    #: The same while the rules of the base are written, for the Nodes that then have other pods.
    earlier_network: dict[str, dict[str, Any]]
    checks: Checks
    #: The Node, or the gateway, and the pod that have each address.
    places: Mapping[str, tuple[str, str]]
    #: See ``unseen_moves``.
    moved_away: Mapping[str, str]
    #: See ``left_by_pods``.
    left_by_pods: Mapping[str, Sequence[str]]
    #: What a review must say besides its verdict: the ``warnings``, and the sentences of ``weaker_checks``.
    weaker: Sequence[str]
    #: Whether any host refuses losses.
    refuses_losses: bool
    #: The hosts whose containers get kube-proxy's rules from the scenario.
    with_stand_in: Sequence[Node]
    #: See ``machine_warnings``.
    warnings: Sequence[str]
    #: Like ``stand_ins``, while the rules of the base are written.
    earlier_stand_ins: Mapping[str, Mapping[str, Any]]
    #: See ``writer_changes``.
    writer_changes: Sequence[str]
    #: What gives each floating IP to a pod, by host with a container.
    claims: Mapping[str, Mapping[str, Sequence[AddressClaim]]]
    #: For each Node whose Services kube-proxy may keep.
    canaries: Mapping[str, Canaries]
    #: Sentences about what the containers have only from the scenario.
    assumptions: Sequence[str]
    #: See ``pod_changes``; empty with an export.
    pod_changes: Mapping[str, Mapping[str, Sequence[Any]]]

    @property
    def stand_ins(self) -> dict[str, dict[str, Any]]:
        """The options of kube-proxy's rules, by the name of each Node in ``with_stand_in``."""
        return {node.name: stand_in_options(node) for node in self.with_stand_in}

    @property
    def nodes(self) -> list[Node]:
        """The hosts that get a container."""
        return self.hosts.nodes

    @property
    def expectation_lists(self) -> list[str]:
        """The names of the variables in which these hosts have expectations."""
        return [name for node in self.nodes for name in parts_of(EXPECT, node.variables)]


def make_plan(items: Iterable[Item], hosts: Mapping[str, Mapping[str, Any]], settings: Settings,
              earlier: Mapping[str, EarlierNode] | None = None) -> Plan:
    """Return the plan for an export and the variables of all hosts. Raises ``ScenarioError`` if a node has no check.

    ``earlier``: the Nodes of the base, if there is one.
    """
    export, checks = export_of(items, hosts), Checks(settings)
    groups, nodes = groups_of(hosts), find_nodes(export, hosts, settings)
    expected = {node.host: NodeExpectations(export, node, groups) for node in nodes}
    earlier = earlier or {}
    present = {own.node.name: EarlierNode.of(export, own.node) for own in expected.values() if earlier}
    changes = changes_of(earlier, present)
    choice = choose_hosts(export, hosts, settings, expected, changes)
    # A host that loses its rules has a container only for the review.
    tested = [node for node in choice.nodes if node.gets_rules or node.host not in changes]
    with_stand_in = nodes_with_stand_in(export, choice.nodes)
    network = _add_checks(export, choice.nodes, [expected[node.host] for node in tested], with_stand_in, checks,
                          earlier)
    add_unsent(expected, tested, checks)
    for own in expected.values():
        _add_contradictions(export, own.node, checks)
    _add_contradictions_between(export, nodes, checks)
    if choice.identifying and choice.same_as:
        checks.left_out["differences in values that seem to identify a host"] = choice.identifying
    _note_other_firewalls(export, network, checks)
    names = [node.name for node in choice.nodes]
    if settings.is_made_up:
        _keep_addressed_pods(network, names, earlier)
    descriptions, earlier_descriptions = _describe(export, network, names, earlier, present)
    warnings = machine_warnings(export, hosts, nodes)
    weaker = [*map("Warning: {}".format, warnings), *weaker_checks(earlier, present)]
    return Plan(choice, descriptions, earlier_descriptions, checks, network.places,
                unseen_moves(earlier, present, names), left_by_pods(export, earlier, present), weaker,
                _refuses_losses(expected.values()), with_stand_in, warnings,
                _earlier_stand_ins(export, choice.nodes, with_stand_in, earlier),
                list(writer_changes(earlier, present)), _claims(export, choice.nodes),
                canaries_of(export, choice.nodes, settings),
                list(_assumptions(export, choice.nodes, network, settings)),
                pod_changes(earlier, present) if settings.is_made_up else {})


def _assumptions(export: Export, nodes: Sequence[Node], network: Network, settings: Settings) -> Iterator[str]:
    for node in nodes:
        if addresses := network.nat_addresses[node.name]:
            yield (f"The scenario has given the container of {one_line(node.host)} these source addresses, which the "
                   f"real node may lack: {_some(addresses)}")
    if settings.is_made_up and (pods := [name for node in nodes for name in node.named_pods(export)]):
        yield ("There is no export, so the scenario has made up these pods, which may not exist or run on other "
               f"nodes: {_some(pods)}")


def _claims(export: Export, nodes: Sequence[Node]) -> dict[str, dict[str, list[AddressClaim]]]:
    calico = {node.host: CalicoChecks(export, node) for node in nodes}
    return {host: own.claims() for host, own in calico.items() if own.written_floating_ips()}


def _earlier_stand_ins(export: Export, nodes: Sequence[Node], with_stand_in: Sequence[Node],
                       earlier: Mapping[str, EarlierNode]) -> dict[str, Mapping[str, Any]]:
    """Return the options for the Nodes that keep kube-proxy in the base, and for new ones that keep it.

    Where it stays, its rules follow the present variables, because the change does not write them.
    """
    options: dict[str, Mapping[str, Any]] = {node.name: stand_in_options(node) for node in with_stand_in}
    for node in nodes:
        old = earlier.get(node.name)
        if old and not old.kept_proxy:
            options.pop(node.name, None)
        elif old and old.kept_proxy and has_services(export):
            options.setdefault(node.name, old.kept_proxy)
    return options


def _keep_addressed_pods(network: Network, names: Sequence[str], earlier: Mapping[str, EarlierNode]) -> None:
    """Without an export, nothing shows that a pod has ended whose address a mapping of the base has."""
    for name, old in earlier.items():
        if name in names:
            network.add_for_review(name, {*old.mapped_pods.values()} & {*old.floating_ips.values()}, ())


def _describe(export: Export, network: Network, names: Sequence[str], earlier: Mapping[str, EarlierNode],
              present: Mapping[str, EarlierNode]) -> tuple[dict[str, dict[str, Any]], dict[str, dict[str, Any]]]:
    """Return ``network`` and ``earlier_network`` of a plan. ``names``: the Nodes with a container."""
    of_base = {name: earlier[name] for name in names if name in earlier}
    for name in names:
        if name in present:
            network.add_for_review(name, present[name].pods, present[name].nat_addresses)
    for name, old in of_base.items():
        network.add_for_review(name, old.lasting_pods(export), old.nat_addresses)
    descriptions = network.describe()
    before = {name: with_pods(descriptions[name], old.pods, old.named_pods) for name, old in of_base.items()}
    return descriptions, {name: before[name] for name in before if before[name] != descriptions[name]}


def _refuses_losses(hosts: Iterable[NodeExpectations]) -> bool:
    return any(LOSSES in host.node.refused for host in hosts)


def _add_checks(export: Export, nodes: Sequence[Node], tested: Sequence[NodeExpectations],
                with_stand_in: Sequence[Node], checks: Checks, earlier: Mapping[str, EarlierNode]) -> Network:
    """Add the checks with packets, and return the network that they need. ``nodes``: all with a container."""
    # With a base, the review first names what these hosts lose.
    if not (tested or (nodes and earlier)):
        raise ScenarioError(NO_RULES)
    calico = [CalicoChecks(export, own.node) for own in tested]
    pools = list(dict.fromkeys(pool for of_node in calico for pool in of_node.pools()))
    network = Network(export, nodes, pools, sorted({cidr for of_node in calico for cidr in of_node.blocked()}),
                      [pod for old in earlier.values() for pod in old.pods])
    _show_pods(export, nodes, earlier, network)
    for own in tested:
        own.place_clients(network)
    _add_services(export, [own.node for own in tested], with_stand_in, network, checks, pools)
    _add_of_hosts(export, nodes, list(zip(tested, calico)), with_stand_in, network, checks)
    return network


def _add_of_hosts(export: Export, nodes: Sequence[Node], tested: Sequence[tuple[NodeExpectations, CalicoChecks]],
                  with_stand_in: Sequence[Node], network: Network, checks: Checks) -> None:
    """Add the checks of the entries and expectations of each host."""
    without_checks = []
    ingress = [IngressChecks(export, own.node, nodes, network, checks) for own, _calico_checks in tested]
    for (own, calico_checks), ingress_checks in zip(tested, ingress):
        # The checks of Services alone would only test the stand-in.
        first = len(checks.all) if own.node in with_stand_in else 0
        calico_checks.add(network, checks)
        own.add(network, checks)
        calico_checks.egress_checks().add(network, checks)
        ingress_checks.add()
        if own.node.host not in {check.host for check in checks.all[first:]}:
            without_checks.append(own.node)
    for ingress_checks in ingress:
        ingress_checks.adapt_other_checks()
    _leave_out(without_checks, len(without_checks) < len(tested), checks)


def _show_pods(export: Export, nodes: Sequence[Node], earlier: Mapping[str, EarlierNode], network: Network) -> None:
    """Let each node show the names of pods, unless its modules have an export and need no names."""
    for node in nodes:
        old, pods = earlier.get(node.name), {}
        if old:
            # Without these, the review would not see that an edit takes an entry from its pod.
            lasting, running = old.lasting_pods(export), export.pods_on(node.name)
            pods = {name: running.get(name, addresses) for name, addresses in old.named_pods.items()
                    if name in running or {*addresses} <= {*lasting}}
        if WITHOUT_EXPORT in node.variables or (old and old.needs_names):
            network.show_pods(node.name, {**pods, **node.named_pods(export)})


def _leave_out(nodes: Sequence[Node], has_tested_hosts: bool, checks: Checks) -> None:
    """Raise ``ScenarioError`` for hosts without a check, unless the pods of their entries may be on tested ones."""
    for node in (node for node in nodes if UNLISTED not in node.variables):
        if not (has_tested_hosts and node.has_entries_for_pods):
            raise ScenarioError("\n".join([f"there is nothing to test on {node.host}.", *_left_out(checks)]))
        checks.left_out["hosts that have none of the pods of their entries"].add(node.host)


def _note_other_firewalls(export: Export, network: Network, checks: Checks) -> None:
    """Name the servers on the host network for which the gateway replies."""
    for check in checks.all:
        for address in (server.split()[0] for server in check.servers):
            if (node := export.layout.node_by_address.get(address)) and network.places[address][0] == GATEWAY:
                checks.left_out["the firewalls of hosts without a container, for servers on their network"].add(
                    f"{check.subject} on {node}")


def _add_services(export: Export, nodes: Sequence[Node], with_stand_in: Sequence[Node], network: Network,
                  checks: Checks, pools: Sequence[str]) -> None:
    services = choose_services(export, checks)
    for service in services:
        for endpoint in export.endpoints[name_of(service)]:
            network.add_endpoint(endpoint.address, endpoint.port, endpoint.node)
    for node in nodes:
        if node in with_stand_in:
            checks.left_out["the real kube-proxy, for which rules from the export stand in"].add(node.host)
        elif checks.settings.is_made_up and not node.switch("node_kube_nat", False):
            checks.left_out["Services and the real names and addresses of pods, because there is no export"].add(
                node.host)
            continue
        elif not node.switch("node_kube_nat", True):
            reason = "the playbook does not write them" if TASKS in node.variables else "node_kube_nat is false"
            checks.left_out[f"Services, because {reason}"].add(node.host)
            continue
        service_checks = ServiceChecks(export, node, network, checks, pools)
        for service in services:
            service_checks.add(service)


def _add_contradictions(export: Export, node: Node, checks: Checks) -> None:
    """Add the failures that the export shows for any host, also for one without a container."""
    if node.variables.get("node_state") == "absent":
        _add_remaining_endpoints(export, node, checks)
    if not node.gets_rules:
        return
    calico = CalicoChecks(export, node)
    calico.add_contradictions(checks)
    calico.add_duplicates(checks)
    given = valid_networks(check_type_list(node.variables.get("kube_nat_nodeport_addresses") or []))
    for name in FAMILIES if node.switch("node_kube_nat", True) else ():
        networks = [text for text in of_family(given, name) if not ip_network(text).is_loopback]
        addresses = of_family(node.addresses, name)
        if networks and addresses and not any(is_within(address, networks) for address in addresses):
            checks.fail(node, "node port addresses", node.host,
                        f"kube_nat_nodeport_addresses has none of the Node's addresses {', '.join(addresses)}")


def _add_contradictions_between(export: Export, nodes: Sequence[Node], checks: Checks) -> None:
    """Add the failures that only the entries of all hosts together show."""
    add_lacking_mappings(export, nodes, checks)
    egress = [CalicoChecks(export, node).egress_checks() for node in nodes]
    add_entries_without_pods(export, egress, checks)
    add_shared_addresses(egress, checks)


def _add_remaining_endpoints(export: Export, node: Node, checks: Checks) -> None:
    """Add a failure unless a node is drained."""
    services = {service for service, endpoints in export.endpoints.items() for endpoint in endpoints
                if endpoint.ready and (endpoint.node or export.layout.node_of(endpoint.address)) == node.name}
    if services:
        checks.fail(node, "removal", node.host,
                    f"node_state is absent, but the node has ready endpoints of {_some(services)}. Drain it and renew "
                    f'the export, or add "{node.host}: removal" to the setting skip')


def summary(plan: Plan) -> Iterator[str]:
    """Yield the lines that say what is tested and what is not."""
    yield from (f"WARNING: {warning}" for warning in plan.warnings)
    for node in plan.nodes:
        checks = [check for check in plan.checks.all if check.host == node.host]
        yield f"Tested on {one_line(node.host)}: {len(checks)} checks"
        for kind, count in Counter(check.kind for check in checks).items():
            yield f"  {count} × {kind}: {_some({check.subject for check in checks if check.kind == kind})}"
        if alike := [host for host, tested in plan.hosts.same_as.items() if tested == node.host]:
            yield f"  hosts with the same variables: {_some(alike)}"
    yield from _left_out(plan.checks)
    yield from plan.assumptions
    if plan.hosts.untested:
        yield "Hosts whose variables were validated, but not tested with packets:"
    by_reason = defaultdict(list)
    for host, reason in plan.hosts.untested.items():
        by_reason[reason].append(one_line(host))
    for reason, hosts in by_reason.items():
        yield f"  {', '.join(hosts)}: {reason}"


def failures(failed: Sequence[tuple[Check, str]], causes: Mapping[int, FailureCause]) -> Iterator[str]:
    """Yield the lines that describe failed checks, once for each cause. ``causes``: by the ``id`` of a check."""
    yield f"{len(failed)} checks failed, of {_some({check.subject for check, _result in failed})}"
    alike: dict[object, list[tuple[Check, str]]] = defaultdict(list)
    for check, result in failed:
        alike[causes[id(check)].text if id(check) in causes else id(check)].append((check, result))
    for (first, result), *others in alike.values():
        checks, cause = [check for check, _result in others], causes.get(id(first))
        if cause:
            cause = cause._replace(host=_some({causes[id(check)].host for check in (first, *checks)}))
        yield f"FAILED on {one_line(first.host)}: {one_line(first.name)}"
        yield from failure_lines(first, result, cause)
        yield from _further_failures(checks)


def _further_failures(checks: Iterable[Check]) -> Iterator[str]:
    by_host = defaultdict(list)
    for check in checks:
        by_host[check.host].append(check.subject)
    for host, subjects in by_host.items():
        yield f"  with this cause, {len(subjects)} more FAILED on {one_line(host)}: {_some(set(subjects))}"


def failure_lines(check: Check, result: str, cause: FailureCause | None) -> list[str]:
    """Return what a check has expected, and what has happened."""
    request = check.request
    if not request:
        return [f"  {printable(result)}"]
    expected = next((text for key, text in _FAILURES.items() if key in request), None) or (
        f"replies from {_some(request['replies_from']) or 'a pod, but none is behind this address'}")
    if check.is_of_filter:
        expected += f" for {request['source']}. The scenario refuses each connection that the filter lets pass"
    if "masqueraded" in request:
        expected += f"; client address {'other than ' if request['masqueraded'] else ''}{request['source']}"
    if "client_addresses" in request:
        expected += f"; client address {request['client_addresses'][0]}"
    lines = [f"  expected: {expected}", f"  got:      {result}"]
    return [*lines, printable(f"  cause:    on {cause.host}, {cause.text}")] if cause else lines


def _left_out(checks: Checks) -> Iterator[str]:
    if checks.left_out:
        yield "Left out:"
    for reason, names in sorted(checks.left_out.items()):
        yield f"  {reason}: {_some(names)}"


def _some(names: Iterable[str]) -> str:
    return join_first(sorted(map(one_line, names)), _SHOWN)
