# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces a packet through the rules of this node, or through saved or rendered rules."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..diagnosis.cause import UNCERTAIN, Cause
from ..diagnosis.drops import drop_of
from ..kube_proxy.nftables.names import TABLE
from ..messages import printable, short_repr
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.conntrack import list_flows
from ..netfilter.model import Table
from ..netfilter.nftables.listing import parse_table
from ..netfilter.rules.addresses import BITS, family_of
from ..netfilter.rules.save_format import parse
from ..node_state.from_files import SavedState
from ..node_state.from_kernel import KernelState
from ..node_state.state import NodeState
from ..option_table import OptionTable, option
from ..reconcile.all_rules import missing_parts, read_all_rules
from ..trace.evaluate.connection import Exchange, connect, sender, with_interfaces
from ..trace.evaluate.rule_set import RuleSet
from ..trace.evaluate.tracking import TCP
from ..trace.model.actions import translate_destination, translate_source
from ..trace.model.limits import TraceLimitError
from ..trace.model.packets import ESTABLISHED, NEW, STATES, Branch, Packets
from ..trace.model.ranges import ANY, Ranges, interface_names, only, single
from ..trace.model.rules import UNKNOWN
from ..trace.model.values import network_ranges, protocol_number
from ..trace.show.ends import Ending, end_data, trace_summary
from ..trace.show.tree import trace_tree

#: The value of ``source`` for a process on the node.
_THIS_NODE = "node"
_MOST_ENDS = 4000


@dataclass(frozen=True)
class TraceOptions(OptionTable):
    """The options of the module ``packet_trace``."""

    destination: str = option("str", required=True)
    source: str | None = option("str")
    protocol: str = option("str", "tcp")
    destination_port: int | None = option("int")
    source_port: int | None = option("int")
    in_interface: str | None = option("str")
    out_interface: str | None = option("str")
    connection_state: str = option("str", "new", choices=[name.lower() for name in STATES])
    rendered: Mapping[str, Mapping[str, str]] | None = option("dict")
    saves: str | None = option("path")
    node_addresses: Sequence[str] | None = option("list", elements="str")


def trace_packet(params: Mapping[str, Any]) -> dict[str, Any]:
    """Return the module's result. Raises ``NetfilterError`` and ``ValueError``."""
    options = TraceOptions.from_some(params)
    return trace_node(SavedState(options.saves) if options.saves else KernelState(read_only=True), options)


def trace_node(node: NodeState, options: TraceOptions) -> dict[str, Any]:
    """Return the module's result for any node state."""
    for address in options.node_addresses or ():
        if family_of(address) is None:
            raise NetfilterError(f"node_addresses: {short_repr(address)} is not an address")
    family = family_of(options.destination.partition("/")[0])
    if family is None:
        raise NetfilterError(f"destination: {short_repr(options.destination)} is not an address")
    rules, notes = read_all_rules(node, family, options.node_addresses or ())
    rules = _with_rendered_state(rules, dict((options.rendered or {}).get(family, {})))
    notes += missing_parts(node, rules)
    packets = _packets(options, family)
    if options.source == _THIS_NODE:
        packets = packets._replace(source=sender(rules, packets.destination))
    packets, from_node = with_interfaces(rules, packets)
    first = _in_existing_flow(rules, packets) if node.is_live else Branch(packets)
    if first.request:
        notes.append("The packet belongs to an existing flow, so it is translated as before, whatever the rules say")
    exchanges = connect(rules, first, from_node, all_steps=True)
    if len(exchanges) > _MOST_ENDS:
        raise TraceLimitError(f"{_MOST_ENDS} ends")
    return _result(rules, packets, exchanges, notes)


def _result(rules: RuleSet, packets: Packets, exchanges: Sequence[Exchange], notes: list[str]) -> dict[str, Any]:
    causes = [None if exchange.works else drop_of(exchange) for exchange in exchanges]
    # The shares exceed 100 % if the ways differ by a condition or a field that is open.
    is_open = not all(causes) and sum(exchange.request.branch.share for exchange in exchanges) > 1.001
    endings = [Ending.of(rules, exchange, packets, cause.evidence if cause else "")
               for exchange, cause in zip(exchanges, causes)]
    return {"changed": False, "notes": notes, "summary": list(map(printable, trace_summary(rules, endings))),
            "tree": trace_tree(rules, endings),
            "ends": [{**end_data(rules, exchange),
                      "cause": cause and _cause_data(cause, is_open or exchange.last.verdict == UNKNOWN)}
                     for exchange, cause in zip(exchanges, causes)]}


def _cause_data(cause: Cause, is_uncertain: bool) -> dict[str, str]:
    return {"code": cause.code.name, "text": cause.evidence, "fix": (UNCERTAIN if is_uncertain else cause.code).fix,
            "table": cause.step.table if cause.step else "", "chain": cause.step.chain if cause.step else "",
            "direction": "reply" if cause.in_reply else "request"}


def _in_existing_flow(rules: RuleSet, packets: Packets) -> Branch:
    """Return a single packet with the flow that it belongs to. A new TCP connection belongs to none."""
    fields = (packets.source, packets.source_port, packets.destination, packets.destination_port)
    if None in map(only, fields) or packets.state not in (ESTABLISHED, NEW if packets.protocol != TCP else ()):
        return Branch(packets)
    for flow in list_flows(rules.family, packets.source_port[0].to_bytes(2, "big")):
        client, frontend, server, seen = ((network_ranges(address), single(port)) for address, port in (
            flow.source, flow.destination, flow.reply_source, flow.reply_destination))
        if (*client, *frontend) == fields and single(flow.protocol) == packets.protocol:
            request = Branch(packets._replace(state=NEW))
            if server != frontend:
                request = translate_destination(request, *server)[0].branch
            if seen != client:
                request = translate_source(request, flow.reply_destination[0], *seen, random=False)[0].branch
            return Branch(packets._replace(state=ESTABLISHED if flow.answered else NEW), request=request)
    return Branch(packets)


def _packets(options: TraceOptions, family: str) -> Packets:
    def addresses(name: str, text: str | None) -> Ranges:
        if text is None or text == _THIS_NODE:
            return 0, 1 << BITS[family]
        if family_of(text.partition("/")[0]) != family:
            raise NetfilterError(f"{name}: {short_repr(text)} is not an {family} address or network")
        return network_ranges(text)

    def port(name: str, value: int | None) -> Ranges:
        if value is not None and not 0 < value < 65536:
            raise NetfilterError(f"{name}: {value} is not a port")
        return ANY if value is None else single(value)

    return Packets(
        source=addresses("source", options.source), destination=addresses("destination", options.destination),
        protocol=single(protocol_number(options.protocol)), source_port=port("source_port", options.source_port),
        destination_port=port("destination_port", options.destination_port),
        in_interface=interface_names(options.in_interface) if options.in_interface else ANY,
        out_interface=interface_names(options.out_interface) if options.out_interface else ANY,
        state=single(STATES[options.connection_state.upper()]))


def _with_rendered_state(rules: RuleSet, rendered: dict[str, str]) -> RuleSet:
    table = {TABLE: parse_table(rendered.pop(TABLE))} if TABLE in rendered else {}
    return rules.with_tables({**rules.tables, **_with_rendered(rules.iptables, rendered), **table})


def _with_rendered(tables: Mapping[str, Table], rendered: Mapping[str, str]) -> dict[str, Table]:
    """Return the tables with the chains of ``state: rendered``. Missing jumps to them are inserted at the top."""
    result = dict(tables)
    for text in rendered.values():
        name = text.partition("\n")[0].lstrip("*")
        current = tables.get(name, Table({}, {}))
        changed_chains = dict.fromkeys(line.split(" ")[1] for line in text.splitlines() if line.startswith("-A "))
        # The text declares only its own chains, not those that contain jumps to them.
        parents = [chain for chain in changed_chains if f"\n:{chain} " not in text]
        desired = parse(text.replace("\n", "\n" + "".join(f":{parent} ACCEPT [0:0]\n" for parent in parents), 1))[name]
        chains: dict[str, Sequence[str]] = {**current.chains, **desired.chains}
        for parent in parents:
            existing = current.chains.get(parent, ())
            chains[parent] = [*(rule for rule in desired.chains[parent] if rule not in existing), *existing]
        result[name] = Table(chains, {**desired.policies, **current.policies})
    return result
