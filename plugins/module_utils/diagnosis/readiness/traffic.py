# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds services whose connections both modes treat differently, because of other rules on the node.

In iptables mode, kube-proxy accepts the packets of services before later rules can drop them. An nftables table cannot
do that.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from ...finding import WARNING, Code, Finding
from ...kube_proxy.iptables.desired import absent_state, desired_state
from ...kube_proxy.nftables.desired import desired_table
from ...kube_proxy.nftables.names import TABLE
from ...kube_proxy.objects.cluster import Cluster
from ...kube_proxy.objects.services import ServicePort
from ...kube_proxy.options import IPTABLES, ProxyOptions
from ...kube_proxy.service_ports import ServicePorts
from ...netfilter.errors import NetfilterError
from ...netfilter.model import DesiredState, Table
from ...netfilter.plan.tables import EMPTY_TABLE, chains_after, plan_family
from ...reconcile.node_rules import native_parts
from ...trace.compare.affected import Destination
from ...trace.compare.classes import Shares, differs_for_others
from ...trace.compare.difference import TrafficChange, compare_destination
from ...trace.compare.effects import STOPS, Effect, effects, result_of
from ...trace.evaluate.path import trace
from ...trace.evaluate.rule_set import RuleSet
from ...trace.model.host import Addresses
from ...trace.model.packets import STATES, Packets
from ...trace.model.ranges import complement, single, subtract
from ...trace.model.rules import ACCEPT
from ...trace.model.values import network_ranges, protocol_number
from ..frontends import NODE_PORT, Frontend, frontends_of
from .node_ports import accepting_addresses
from .switch import Switch, SwitchCheck, at, not_checked

_ALL_ADDRESSES = ("0.0.0.0/0", "::/0")
_HEALTH_CHECK = "health check node port"

FIREWALL = Code(
    "firewall", WARNING, "kube-proxy no longer accepts packets before other rules drop them, such as Docker's policy "
    "of FORWARD. From IPVS mode, requests that did not pass FORWARD so far will do so",
    "Accept packets with the connection state DNAT in the chain FORWARD, if they are for endpoints of Services")
TRAFFIC = Code("traffic", WARNING, "from iptables mode: some new connections are treated differently, for a reason "
               "that has no code of its own",
               "Check whether clients of the service depend on that")


def traffic_findings(rules: RuleSet, cluster: Cluster, options: ProxyOptions,
                     services: ServicePorts) -> Iterator[Finding]:
    """Yield a finding for each frontend of one address family whose new connections change.

    ``rules``: all current rules of the node
    """
    foreign = _tables_after(rules.iptables, absent_state(rules.family))
    try:
        yield from reply_findings(rules.with_tables(foreign), options.pod_cidr(rules.family))
        for port, endpoints in zip(services.ports, services.endpoints):
            one = Cluster(cluster.version, {}, {rules.family: (port,)}, {rules.family: {port.key: list(endpoints)}},
                          frozenset(), ())
            yield from _port_findings(port, one, options, rules, foreign)
    except NetfilterError as error:
        yield not_checked(FIREWALL, f"the rules of this node cannot be evaluated: {error}")


def _port_findings(port: ServicePort, cluster: Cluster, options: ProxyOptions, rules: RuleSet,
                   foreign: Mapping[str, Table]) -> Iterator[Finding]:
    """Yield the findings for one service port.

    ``cluster`` has no other one, because the time for a comparison grows with the number of rules. ``foreign``: the
    rules of other programs
    """
    # Other findings are about the addresses of node ports, so they are the same in both modes here.
    options = replace(options, localhost_nodeports=False,
                      nodeport_addresses=options.nodeport_addresses or _ALL_ADDRESSES)
    state, _warnings = desired_state(cluster, options, rules.family)
    table, _warnings = desired_table(cluster, options, rules.family)
    before = rules.with_tables(_tables_after(foreign, state))
    after = rules.with_tables({**foreign, TABLE: table})
    for frontend in _frontends(port, options, rules.family):
        protocol = "tcp" if frontend.kind == _HEALTH_CHECK else port.key.protocol
        destination = Destination(network_ranges(frontend.address), single(protocol_number(protocol)),
                                  single(frontend.port))
        found = _effects(compare_destination(before, after, destination), frontend.kind in (NODE_PORT, _HEALTH_CHECK))
        if found:
            yield at(_finding(frontend, found), port, frontend.port, [frontend.address], protocol)


def reply_findings(foreign: RuleSet, pod_cidr: str | None, mode: str = "iptables") -> Iterator[Finding]:
    """Yield a finding if the node forwards connections of pods, but replies only because of a rule of kube-proxy.

    ``foreign``: the rules of other programs
    """
    if pod_cidr is None:
        return
    pods = network_ranges(pod_cidr)
    others = subtract(complement(pods), foreign.received)
    requests = Packets(source=pods, destination=others, state=single(STATES["NEW"]))
    replies = Packets(source=others, destination=pods, state=single(STATES["ESTABLISHED"]))
    if _are_accepted(foreign, requests) and not _are_accepted(foreign, replies):
        yield FIREWALL.finding(
            f"A firewall in iptables drops replies to pods, which kube-proxy accepts before it in {mode} mode",
        )._replace(fix="Accept packets with the connection state ESTABLISHED in the chain FORWARD")


def _are_accepted(rules: RuleSet, packets: Packets) -> bool:
    """Return whether some of the packets are accepted."""
    return any(end.verdict == ACCEPT for end in trace(rules, packets))


def _tables_after(current: Mapping[str, Table], desired: DesiredState) -> dict[str, Table]:
    """Return all tables of the node with the desired state of kube-proxy."""
    tables = dict(current)
    for plan in plan_family(tables, desired).tables:
        before = tables.get(plan.table, EMPTY_TABLE)
        tables[plan.table] = Table(chains_after(before, plan), before.policies)
    return tables


def _frontends(port: ServicePort, options: ProxyOptions, family: str) -> Iterator[Frontend]:
    # One address stands for all that accept node ports: the primary one, if possible.
    accepting = accepting_addresses(options, family)
    node_ip = next((one for one in (options.node_ips.get(family), *accepting) if one in accepting), None)
    yield from frontends_of(port, [node_ip] if node_ip else [])
    if node_ip and port.health_check_node_port:
        yield Frontend(_HEALTH_CHECK, node_ip, port.health_check_node_port)


def _effects(changes: Sequence[TrafficChange], on_node: bool) -> set[Effect]:
    """Return what changes for connections. Those that fail in another way than before do not count.

    ``on_node``: the address belongs to this node. If it does not, only kube-proxy makes connections arrive: without
    endpoints, those of the node itself to an external IP fail in both modes.
    """
    return {effect for one in changes if _is_visible(one) and (on_node or not _leaves_node(one.before))
            for effect in effects(one.before, one.after)} - {Effect.REFUSED}


def _leaves_node(shares: Shares) -> bool:
    return all(result_of(outcome) == Effect.UNTRANSLATED for outcome in shares)


def _is_visible(change: TrafficChange) -> bool:
    """Return False if only connections of an endpoint to itself change.

    Both modes masquerade those of endpoints on this node. Others never pass this node, but only nftables mode knows.
    """
    if any(outcome.address == change.who.packets.source for outcome in change.before):
        return False
    return differs_for_others(change.before, change.after)


def _finding(frontend: Frontend, found: set[Effect]) -> Finding:
    if not found & STOPS:
        return TRAFFIC.finding(f"Connections to the {frontend.kind} are treated differently: "
                               f"{', '.join(sorted(found))}")
    finding = FIREWALL.finding(f"A firewall in iptables drops connections to the {frontend.kind}, which kube-proxy "
                               "accepts before it in iptables mode")
    if frontend.kind == _HEALTH_CHECK:
        return finding._replace(fix="Accept packets to this port in the chain INPUT")
    return finding


def _check(switch: Switch) -> Iterator[Finding]:
    for current in switch.context.rules():
        family = current.tool.family
        rules = RuleSet(family, current.dump.tables, Addresses.of_node(switch.node, family),
                        lambda name: switch.node.all_sets().get(name),
                        native=native_parts(switch.node, family, current.tool.backend))
        yield from traffic_findings(rules, switch.cluster, switch.options, switch.services[family])


CHECK = SwitchCheck(FIREWALL, (IPTABLES,), _check, needs_services=True)
