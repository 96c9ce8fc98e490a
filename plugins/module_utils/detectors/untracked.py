# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the replies to the node's own connections that new ingress entries would drop.

The filter lets replies pass by their state in connection tracking. A reply lacks that state if a ``notrack`` rule takes
it or its request, or if the connection is older than the first rule that has made the kernel track any.
"""

from __future__ import annotations

import re
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from typing import cast

from ..messages import first_names, one_line
from ..netfilter.errors import NetfilterError
from ..netfilter.ipvs import join_port
from ..netfilter.kernel.tcp_sockets import picked_ports, untracked_sockets
from ..netfilter.nftables.ingress_rules import entry_name_in
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.own_table import INGRESS_MODULE, is_own_table, part_of
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..node_state.parts.listeners import NODE_LISTENERS
from ..node_state.state import NodeState
from ..reconcile.all_rules import read_all_rules
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.own_table.dataplane import OwnTablePlan
from ..trace.evaluate.later_packets import LaterPackets
from ..trace.evaluate.path import End, NodePath
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.describe import describe_addresses, describe_ports, describe_protocol
from ..trace.model.host import Addresses
from ..trace.model.packets import NEW, TCP_FLAGS, Branch, Packets
from ..trace.model.ranges import ANY, LOOPBACK_INTERFACE, Ranges, complement, single, subtract, union
from ..trace.model.rules import ACCEPT, CONNTRACK_PRIORITY, DROP
from ..trace.model.values import CLIENT_PORTS, LOOPBACK, address_number, protocol_number

#: The time limit for the sockets of one family.
_SECONDS = 30
_TCP, _UDP, _SCTP = (single(protocol_number(name)) for name in ("tcp", "udp", "sctp"))
_LINKS = complement(LOOPBACK_INTERFACE)
_untracks = re.compile("notrack", re.IGNORECASE).search


def untracked_warnings(plan: DataplanePlan, node: NodeState) -> list[str]:
    """Return a warning for each entry that begins to drop such replies."""
    warnings = []
    for family, table in cast(OwnTablePlan, plan).tables.items():
        before, after = (part_of(side, INGRESS_MODULE) for side in (table.before, table.after))
        if not table or after is None:
            continue
        try:
            early = _before_tracking(node, family)
            if any(_untracks(rule) for model in early.models.values() for rules in model.chains.values()
                   for rule in rules):
                new = list(_dropped_replies(node, _with_filter(early, after)))
                old = set(_dropped_replies(node, _with_filter(early, before))) if new and before else ()
                warnings += [warning for warning in new if warning not in old]
            if node.is_live:
                warnings += _cut_connections(_with_filter(early, after))
        except NetfilterError as error:
            warnings.append(f"{family}: it is unknown whether the ingress entries drop untracked replies: "
                            f"{one_line(error)}")
    return warnings


def _before_tracking(node: NodeState, family: str) -> RuleSet:
    """Return the tables that can exempt packets from tracking. Services and routes do not matter for that."""
    rules, _notes = read_all_rules(node, family, with_proxy_table=False)
    names = {chain.table for chains in rules.hooks.values() for chain in chains if chain.priority <= CONNTRACK_PRIORITY}
    return RuleSet(family, {name: table for name, table in rules.tables.items() if name in names},
                   Addresses.of_node(node, family), rules.find_set, native=rules.native)


def _with_filter(early: RuleSet, part: NftTable) -> RuleSet:
    rules = early.with_tables({**early.tables, OWN_TABLE: part})
    rules.hooks = {hook: [chain for chain in chains if chain.priority <= CONNTRACK_PRIORITY or chain.table == OWN_TABLE]
                   for hook, chains in rules.hooks.items()}
    return rules


def _dropping_entry(end: End) -> str:
    if end.verdict != DROP or not is_own_table(end.branch.steps[0].table):
        return ""
    return entry_name_in(end.branch.steps[0].rule)


def _dropped_replies(node: NodeState, rules: RuleSet) -> Iterator[str]:
    path, servers = NodePath(rules, False), defaultdict(list)
    for first in _requests(node, rules):
        for request in (end for end in path.follow(Branch(first, steps=()), True) if end.verdict == ACCEPT):
            for reply in LaterPackets(rules, path, request, True).replies():
                if entry := _dropping_entry(reply):
                    servers[entry, first.protocol].append(reply.branch.packets)
    for (entry, protocol), replies in servers.items():
        ports = union(reply.source_port for reply in replies)
        place = "" if ports == ANY else f" from port {describe_ports(ports)}"
        yield (f"the ingress entry {entry} drops untracked replies to the node: {describe_protocol(protocol)}{place} "
               f"of {describe_addresses(rules, union(reply.source for reply in replies))}. Add these servers to allow, "
               "or leave the ports of the node's requests out of the entry")


def _requests(node: NodeState, rules: RuleSet) -> Iterator[Packets]:
    """Yield what the node can send to other hosts. Programs such as ntpd send from the port at which they listen."""
    own = subtract(rules.local, LOOPBACK[rules.family])
    picked = _picked_ports(node)
    bound = union(single(listener.port) for listener in node.read(NODE_LISTENERS) if listener.protocol == "udp")
    for protocol, ports in ((_TCP, picked), (_UDP, union([picked, bound])), (_SCTP, picked)) if own else ():
        yield Packets(own, complement(rules.received), protocol, ports, out_interface=_LINKS, state=NEW)


def _picked_ports(node: NodeState) -> Ranges:
    """Return the ports that the kernel gives to clients."""
    if node.is_live:
        with suppress(OSError):
            return picked_ports()
    return CLIENT_PORTS


def _cut_connections(rules: RuleSet) -> Iterator[str]:
    """Trace the next packet of each server. Clients of the node are left to the gate, like those that are tracked."""
    path, servers = NodePath(rules, False), defaultdict(list)
    for local, remote, is_accepted in untracked_sockets(rules.family, time.monotonic() + _SECONDS):
        if is_accepted or not subtract(single(address_number(remote[0])), rules.local):
            continue
        packets = Packets(single(address_number(remote[0])), single(address_number(local[0])), _TCP, single(remote[1]),
                          single(local[1]), in_interface=_LINKS, state=NEW)
        for end in path.follow(Branch(packets, steps=(), tcp_flags=TCP_FLAGS["ACK"]), False):
            if entry := _dropping_entry(end):
                servers[entry].append(join_port(*remote))
    for entry, names in servers.items():
        yield (f"the ingress entry {entry} cuts the node's connections to {first_names(sorted(set(names)))}, which are "
               "not tracked yet. It drops their replies until the node sends again")
