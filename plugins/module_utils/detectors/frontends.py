# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the harms of frontends: they let blocked clients in, or take the connections of another host."""

from __future__ import annotations

import hashlib
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from ipaddress import ip_address
from typing import Any

from ..harms.cause import Cause
from ..harms.harm import Harm, HarmKind, Risk
from ..messages import one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.ipvs import join_port
from ..netfilter.kernel.conntrack import list_flows
from ..netfilter.model import FAMILIES
from ..netfilter.rules.addresses import family_of
from ..reconcile.context import RunContext
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.traffic import with_surroundings
from ..reconcile.whole_run import JointChange
from ..trace.compare.affected import AffectedDestinations
from ..trace.compare.blocked_clients import new_bypasses
from ..trace.compare.effects import OF_SOURCES, Effect
from ..trace.compare.frontends import cluster_ips, has_own_rule, has_proxy_rules, service_addresses
from ..trace.compare.traffic import RulesChange
from ..trace.model.describe import describe_protocol
from ..trace.model.ranges import Ranges, contains, only, subtract, union
from ..trace.model.values import address_number

#: The modules that have frontends, each with the nftables tables that it must know whole.
TABLES_OF_FRONTENDS = {"kube_nat_chains": ("kube-proxy",), "floating_ip": ("kube-proxy", "calico")}
#: The effects that can change who gets to a way in.
_OF_WAYS = frozenset(Effect) - {Effect.ENDPOINTS, Effect.AFFINITY, *OF_SOURCES}
_SUBJECT = HarmKind.BLOCKED_CLIENTS.value
_REMEDY = "To keep them out, give these ports an entry in node_ingress"


def frontend_harms(module: str, plans: Sequence[DataplanePlan], context: RunContext,
                   of_filter: Sequence[DataplanePlan]) -> list[Harm]:
    """Return the harms of a module's plans. ``of_filter``: those of ``ingress_filter``, which is written first."""
    if module not in TABLES_OF_FRONTENDS or context.options.state != "present" or not any(plans):
        return []
    harms: list[Harm] = []
    try:
        joint = JointChange(context.node, TABLES_OF_FRONTENDS[module])
        for plan in (*of_filter, *plans):
            joint.follow(plan)
        for change in joint.changes:
            filtered = change._replace(before=change.before.filtered(), after=change.after.filtered())
            harms += _admitted_clients(with_surroundings(filtered, context.node))
        for change in joint.changes if context.node.is_live else ():
            harms += _taken_from_hosts(change)
    except NetfilterError as error:
        # The comparison of traffic reads the same rules, and its gap has the cause.
        harms.append(Harm(HarmKind.BLOCKED_CLIENTS, _SUBJECT, "it is unknown which clients the new frontends get: "
                          f"{one_line(error)}", None, Risk.UNKNOWN))
    return harms


def changed_ports(module: str, traffic: Mapping[str, Any], plans: Sequence[DataplanePlan]) -> dict[str, set[int]]:
    """Return the ports at which other clients may get through, in each family in which a way in can change."""
    if module not in TABLES_OF_FRONTENDS or (traffic["complete"] and _OF_WAYS.isdisjoint(traffic["effects"])):
        return {}
    listed = [*traffic["changes"], *traffic.get("unlisted", ())]
    changes = [change for change in listed if not _OF_WAYS.isdisjoint(change["effects"])]
    ports: dict[str, set[int]] = {}
    if not traffic["complete"] or traffic["count"] > len(listed):
        ports = {family: set() for family in FAMILIES}
    elif all(change.get("addresses") for change in changes):
        changes = _beyond_cluster_ips(changes, plans)
    for change in changes:
        ports.setdefault(change["family"], set()).add(change.get("port", 0))
    return ports


def _beyond_cluster_ips(changes: list[dict[str, Any]], plans: Sequence[DataplanePlan]) -> list[dict[str, Any]]:
    """Leave out the changes that concern only cluster IPs."""
    inner: Ranges = ()
    with suppress(NetfilterError):
        inner = union(cluster_ips(rules) for plan in plans for change in plan.rules_changes()
                      for rules in (change.before, change.after))
    return [change for change in changes
            if not all(family_of(text) and contains(inner, address_number(text)) for text in change["addresses"])]


def _admitted_clients(change: RulesChange) -> Iterator[Harm]:
    blocks, unfinished = new_bypasses(change)
    if blocks:
        more = f" (and {len(blocks) - 1} more)" if blocks[1:] else ""
        identity = hashlib.sha256("\n".join(sorted(blocks)).encode(errors="replace")).hexdigest()
        yield Harm(HarmKind.BLOCKED_CLIENTS, _SUBJECT, f"this run lets clients in that are blocked by {min(blocks)}"
                   f"{more}. {_REMEDY}", Cause.BLOCKED_CLIENT, identity=identity)
    elif unfinished:
        yield Harm(HarmKind.BLOCKED_CLIENTS, _SUBJECT, "this run may let clients in that the firewall blocks: "
                   f"{one_line(unfinished)}", Cause.BLOCKED_CLIENT, Risk.UNKNOWN)


def _taken_from_hosts(change: RulesChange) -> Iterator[Harm]:
    """Yield the new external IPs at which another host answers tracked connections, also one outside the run.

    On a node without rules, that can be a node which serves the same Service, so such a node has none.
    """
    before, after, claims = change.before, change.after, change.addresses.claims
    if not claims or not has_proxy_rules(before):
        return
    outside = subtract(service_addresses(after), union([cluster_ips(after), before.local]))
    for destination in AffectedDestinations(before, after, sys.maxsize).find() if outside else ():
        address, protocol, port = only(destination.addresses), only(destination.protocol), only(destination.port)
        if address is None or protocol is None or port is None:
            continue
        services = [claim.service for claim in claims(before.family, protocol, port, address) if claim.is_external]
        frontend = before.address_text(address), port
        is_new = services and contains(outside, address) and not has_own_rule(before, destination.packets)
        if is_new and _is_answered(before.family, protocol, frontend):
            taken = f"{join_port(*frontend)}/{describe_protocol(destination.protocol)}"
            yield Harm(HarmKind.EXTERNAL_IP, services[0], f"its external IP takes {taken} from another host, which "
                       "answers connections there", Cause.CLAIM, identity=taken)


def _is_answered(family: str, protocol: int, frontend: tuple[str, int]) -> bool:
    """Return whether a tracked connection to an address and port has replies from there."""
    return any(flow.answered and flow.protocol == protocol and flow.destination == flow.reply_source == frontend
               for flow in list_flows(family, ip_address(frontend[0]).packed))
