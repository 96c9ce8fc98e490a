# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Traces a packet through the rules of this node, or through saved or rendered rules."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import TABLE
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft import filtering_nft_tables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import Table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.listing import parse_table
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.model import NFT_FAMILIES
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import family_of
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.save_format import parse
from ansible_collections.metal.nodenet.plugins.module_utils.node.all_rules import AllRules, read_all_rules
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_files import SavedState
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.module_utils.trace.nftables_steps import NftSteps
from ansible_collections.metal.nodenet.plugins.module_utils.trace.packets import STATES, Packets
from ansible_collections.metal.nodenet.plugins.module_utils.trace.path import trace
from ansible_collections.metal.nodenet.plugins.module_utils.trace.ranges import ANY, interface_names, intersect, single
from ansible_collections.metal.nodenet.plugins.module_utils.trace.steps import end_data
from ansible_collections.metal.nodenet.plugins.module_utils.trace.tree import trace_summary, trace_tree
from ansible_collections.metal.nodenet.plugins.module_utils.trace.values import network_ranges, protocol_number


def trace_arguments() -> dict[str, dict[str, Any]]:
    """Return the argument spec of the module ``packet_trace``."""
    return {
        "destination": {"type": "str", "required": True},
        "source": {"type": "str"},
        "protocol": {"type": "str", "default": "tcp"},
        "destination_port": {"type": "int"},
        "source_port": {"type": "int"},
        "in_interface": {"type": "str"},
        "out_interface": {"type": "str"},
        "connection_state": {"type": "str", "choices": [name.lower() for name in STATES], "default": "new"},
        "rendered": {"type": "dict"},
        "saves": {"type": "path"},
        "node_addresses": {"type": "list", "elements": "str"},
    }


def trace_packet(params: Mapping[str, Any]) -> dict[str, Any]:
    """Return the module's result. Raises ``NetfilterError`` and ``ValueError``."""
    family = family_of(params["destination"].partition("/")[0])
    if family is None:
        raise NetfilterError(f"destination: {short_repr(params['destination'])} is not an address")
    found, notes = _read_rules(family, params)
    rules = found.combined
    packets = _packets(params, family)
    from_node = params["source"] is not None and intersect(packets.source, rules.local) == packets.source
    ends = trace(rules, packets, from_node, record=True)
    if found.table is not None:
        ends = list(map(NftSteps(TABLE, found.table).convert, ends))
    return {"changed": False, "notes": notes, "summary": trace_summary(rules, ends), "tree": trace_tree(rules, ends),
            "ends": [end_data(rules, end) for end in ends]}


def _packets(params: Mapping[str, Any], family: str) -> Packets:
    def addresses(name: str) -> Any:
        text = params[name]
        if text is None:
            return ANY
        if family_of(text.partition("/")[0]) != family:
            raise NetfilterError(f"{name}: {short_repr(text)} is not an {family} address or network")
        return network_ranges(text)

    def port(name: str) -> Any:
        value = params[name]
        if value is not None and not 0 < value < 65536:
            raise NetfilterError(f"{name}: {value} is not a port")
        return ANY if value is None else single(value)

    return Packets(
        source=addresses("source"), destination=addresses("destination"),
        protocol=single(protocol_number(params["protocol"])), source_port=port("source_port"),
        destination_port=port("destination_port"),
        in_interface=interface_names(params["in_interface"]) if params["in_interface"] else ANY,
        out_interface=interface_names(params["out_interface"]) if params["out_interface"] else ANY,
        state=single(STATES[params["connection_state"].upper()]))


def _read_rules(family: str, params: Mapping[str, Any]) -> tuple[AllRules, list[str]]:
    """Return the rules, and notes about rules that the trace does not know."""
    notes: list[str] = []
    if params["saves"]:
        rules, table = read_all_rules(SavedState(params["saves"]), family, params["node_addresses"] or ())
    else:
        rules, table = read_all_rules(KernelState(), family)
        known = {f"{NFT_FAMILIES[family]} {name}" for name in (*rules.tables, TABLE)}
        others = [name for name in filtering_nft_tables(family) if name not in known]
        if others:
            notes.append(f"Packets also meet rules in nftables tables, which are not evaluated: {', '.join(others)}")
    rendered = dict((params["rendered"] or {}).get(family, {}))
    if TABLE in rendered:
        table = parse_table(rendered.pop(TABLE))
    return AllRules(rules.with_tables(_with_rendered(rules.tables, rendered)), table), notes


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
