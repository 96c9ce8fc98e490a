# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reports the pools, floating IPs and blocked ranges of a node that do not have their effect."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence

from ..diagnosis.cause import NOT_DIAGNOSED
from ..diagnosis.check import failure_of
from ..diagnosis.checks.absent_pods import FLOATING_IP_DEAD
from ..diagnosis.summary import Fact, Summary
from ..felix import names
from ..felix.address_names import rules_of_chain
from ..felix.effects.judge import node_effects
from ..felix.effects.records import EffectState, EntryEffect, NodeEffects
from ..felix.effects.warnings import effect_warnings
from ..felix.floating_ips.chains import mappings_in
from ..finding import BROKEN, Code, Finding, as_finding
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..reconcile.result import RunResult
from ..reconcile.whole_run import JointChange
from ..trace.compare.surroundings import Surroundings
from ..trace.compare.traffic import RulesChange
from ..trace.model.ranges import intersect
from ..trace.model.values import network_ranges
from .calico import has_chains
from .floating_summary import floating_fact

FLOATING_IP_UNREACHABLE = Code(
    "floating-ip-unreachable", BROKEN, "the node stops all connections of clients outside to a floating IP",
    "Let the connections to its pod pass the rule that the message names. In the chain FORWARD, their destination is "
    "the address of the pod")
#: The topic of ``NodeAddresses`` in a summary.
ADDRESSES_TOPIC = "used_addresses"
_CHAINS_OF_ENTRIES = (names.NAT_OUTGOING, names.FIP_DNAT, names.CIDR_BLOCK)


def effect_findings(node: NodeState, diagnosis: Sequence[Finding], of_floating_ips: RunResult | None,
                    summary: Summary) -> list[Finding]:
    """Return the findings that ``diagnosis`` lacks, and add the node's facts to ``summary``.

    ``of_floating_ips``: the comparison of the module ``floating_ip``, if the audit has one.
    """
    try:
        changes = JointChange(node, (names.TABLE,)).changes if _may_have_entries(node) else []
        effects = node_effects(node, changes)
        # These findings say that the pod is gone, or that it restarts.
        reported = {subject for finding in diagnosis if finding.code in (FLOATING_IP_DEAD.name, NOT_DIAGNOSED.name)
                    for subject in finding.subject}
        entries = [effect for effect in effects.entries if effect.entry not in reported]
        stopped = _outages(node, changes, entries, of_floating_ips)
        _summarize(node, effects, reported.union(effect.entry for effect in stopped), summary)
        return list(_findings(entries, stopped))
    except Exception as error:
        # A defect here must not hide the outage that another check finds.
        return [failure_of("the effects of Calico's entries could not be checked", error).finding()]


def _may_have_entries(node: NodeState) -> bool:
    return bool({names.TABLE, OWN_TABLE}.intersection(node.table_names())) or any(
        has_chains(node, family, _CHAINS_OF_ENTRIES) for family in node.families())


def _outages(node: NodeState, changes: Sequence[RulesChange], entries: Sequence[EntryEffect],
             compared: RunResult | None) -> list[EntryEffect]:
    """Return the floating IPs that certainly fail, and not because their own rules differ."""
    stopped = [effect for effect in entries if effect.stops_all_clients and not _is_drift(effect.entry, compared)]
    if not stopped:
        return []
    # The clients of a pod on another node arrive there.
    remote = {external for change in changes for external in _with_remote_pods(node, change)}
    return [effect for effect in stopped if effect.entry not in remote]


def _is_drift(address: str, compared: RunResult | None) -> bool:
    """Return whether a repair of the rules is shown to change the connections to a floating IP."""
    traffic = compared.traffic if compared else None
    return bool(traffic and any(change.get("floating_ip") == address
                                for change in (*traffic["changes"], *traffic.get("unlisted", ()))))


def _with_remote_pods(node: NodeState, change: RulesChange) -> Iterator[str]:
    rules = change.after
    surroundings = Surroundings.of(node.read(NETWORK), rules.family)
    on_links = surroundings.on_links(rules.local)
    for external, internal in mappings_in(rules_of_chain(rules, "nat", names.FIP_DNAT)).items():
        pod = network_ranges(internal)
        if intersect(pod, surroundings.remote) and not intersect(pod, on_links):
            yield external


def _summarize(node: NodeState, effects: NodeEffects, failing: Collection[str], summary: Summary) -> None:
    used, links = effects.addresses
    if used or links:
        Fact(ADDRESSES_TOPIC, [[[address.kind.value, *address[1:]] for address in used], links]).add_to(summary)
    for family in node.families():
        fact = floating_fact(node, family, effects, failing)
        if any(fact.value):
            fact.add_to(summary, family)


def _findings(entries: Sequence[EntryEffect], stopped: Sequence[EntryEffect]) -> Iterator[Finding]:
    for reason, alike in _by_reason(stopped).items():
        yield FLOATING_IP_UNREACHABLE.finding(f"no client reaches the floating IP: {reason}", alike)
    others = [effect for effect in entries if effect not in stopped]
    yield from (as_finding(warning, "") for warning in effect_warnings(others))
    unknown = [effect for effect in others if effect.state == EffectState.UNKNOWN and not effect.is_unused]
    for reason, alike in _by_reason(unknown).items():
        yield NOT_DIAGNOSED.finding(f"the effect of these entries is unknown ({reason})", alike)


def _by_reason(effects: Sequence[EntryEffect]) -> dict[str, list[str]]:
    entries = defaultdict(list)
    for effect in effects:
        entries[effect.reason].append(effect.entry)
    return entries
