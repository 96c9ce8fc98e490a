# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the playbook plan needs of a node besides the results of its modules: their joint effect, and its entries."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import TYPE_CHECKING, Any

from ..announcements.link_answer import LINK_ANSWERS
from ..cluster.input import with_one_file
from ..cluster.lenient import value_at
from ..detectors.answered_addresses import answers_for_verdict
from ..detectors.node_pools import node_pools
from ..detectors.pooled_addresses import NODE_POOLS
from ..felix.effects.judge import node_effects
from ..felix.effects.records import EFFECTS, NodeEffects
from ..felix.options import FloatingIPOptions
from ..kube_proxy.iptables.read_options import options_from_rules
from ..kube_proxy.nftables.names import TABLE as PROXY_TABLE
from ..kube_proxy.nftables.read_options import options_from_tables
from ..netfilter.kernel.native_text import table_text
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.own_table import EGRESS, EGRESS_MODULE
from ..netfilter.rules.addresses import family_of
from ..node_state.parts.network import NETWORK
from ..node_state.state import NodeState
from ..pods.places import pod_places
from ..reconcile.dataplane import RunPlan
from ..reconcile.outlook_fields import EGRESS_ENTRIES, FLOATING_IPS, POOLS, OutlookFields
from ..reconcile.result import ModuleEdits, may_need_use
from ..reconcile.traffic import ALL_DESTINATIONS, LISTED_EGRESS, RELEASED, with_surroundings
from ..reconcile.whole_run import JointChange, WholeRun
from ..runs.module_run import validated_run
from ..state_dir import DEFAULT_PATH
from ..trace.compare.chosen_sources import SourceChoices
from ..trace.compare.surroundings import Surroundings
from ..trace.compare.traffic import RulesChange, TrafficEffects
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.limits import MOST_DESTINATIONS
from ..trace.model.ranges import intersect, only, subtract, union
from ..trace.model.values import network_ranges
from .joint_plans import ModuleRun, begin_whole_run, entries_in, plan_in_order

if TYPE_CHECKING:
    from ..trace.compare.rows import ComparedRows

#: A node with more routes returns only those of its own floating IPs.
_MOST_ROUTES = 1000


def outlook(runs: Sequence[ModuleRun], compares_all: bool = False, expectations: Mapping[str, Any] | None = None,
            edits: ModuleEdits | None = None, effects: Mapping[str, Any] | None = None,
            own_rows: ComparedRows | None = None) -> dict[str, Any]:
    """Plan the modules one after the other, and write nothing. Raises what the modules raise.

    ``runs``: see ``plan_in_order``. ``traffic`` of the result is None unless several modules change rules, or
    ``compares_all`` lifts the limit of destinations. ``expectations``: see ``ExpectationRequest.as_argument``.
    With ``edits``, the result also has the causes of the effects. With ``effects``, it says whether the entries of
    Calico's modules have theirs; its key ``sysctls`` has those that the run sets to 1, and ``state_dir`` is the node's.
    ``own_rows``: the comparison in the result of the only module, if this process has made it.
    """
    source = [validated_run(expectations["module"], expectations["options"])] if expectations else []
    whole = begin_whole_run([*runs, *source])
    changing = [run for run in runs if not edits or run[0].name in edits]
    planned = plan_in_order(whole, runs, [definition.name for definition, _params in changing])
    is_joint = compares_all or len(planned) > 1
    of_egress = whole.node.last_runs.get(EGRESS_MODULE)
    result = outlook_of(whole, whole.node, None, of_egress.egress_entries() if of_egress else {})
    if changes := _compared_changes(whole, planned, is_joint, bool(edits)):
        _add_effects(result, whole, changes, changing, compares_all, is_joint, edits, None if is_joint else own_rows)
    entries: dict[str, Any] = {}
    if effects is not None:
        state_dir = effects.get("state_dir", DEFAULT_PATH)
        entries = {EFFECTS: node_effects(whole.node, whole.changes, effects["sysctls"]).to_text(),
                   "moves_jump": bool(runs) and any(map(_moves_jump, whole.changes)),
                   LINK_ANSWERS: _link_answers(whole, runs, result),
                   NODE_POOLS: list(node_pools(whole.node, whole.changes, state_dir))}
    if expectations:
        entries.update(_expected(whole, expectations, source[0], list(result["after"].get(POOLS, ())), bool(runs)))
    return {**result, **entries}


def _link_answers(whole: WholeRun, runs: Sequence[ModuleRun], result: OutlookFields) -> list[list[Any]]:
    options = next((FloatingIPOptions.from_params(with_one_file(params), True) for definition, params in runs
                    if definition.options is FloatingIPOptions), None)
    return list(map(list, answers_for_verdict(whole.node, result["after"].get(FLOATING_IPS, ()), options)))


def _compared_changes(whole: WholeRun, planned: Sequence[RunPlan], is_joint: bool,
                      needs_causes: bool) -> list[RulesChange]:
    # The causes of a single module must be those of the rows in its own result.
    own = (change for plan in planned if needs_causes for change in plan.rules_changes())
    return [with_surroundings(change, whole.node) for change in (whole.changes if is_joint else own)]


def _expected(whole: WholeRun, expectations: Mapping[str, Any], source: ModuleRun, pools: list[str],
              has_changes: bool) -> dict[str, Any]:
    """Return the fields about expectations. A run without any loads none of their code."""
    from ..expectations.layout import valid_networks
    from ..expectations.node_check import NodeCheck
    from ..expectations.results import EXPECTED, TRIABLE, as_json, from_json
    from ..expectations.trials.records import TrialSet
    from .run_objects import objects_of_run

    request, objects = from_json(expectations["request"]), objects_of_run(whole.node, *source)
    paths = {EXPECTED: as_json(NodeCheck(whole, request, objects).paths())}
    if not (has_changes and expectations.get("counts_triable")):
        return paths
    from ..expectations.trials.clients import count_triable
    pod_networks = valid_networks(value_at(expectations["options"], "detect_local", "cidrs"))
    order = TrialSet(0, pools=pools, pod_networks=pod_networks)
    return {**paths, TRIABLE: count_triable(whole.node, request, objects, order)}


def present_effects(sysctls: Sequence[str]) -> NodeEffects:
    """Return what the entries do with the rules that the node has now. Raises ``NetfilterError``."""
    whole = begin_whole_run([])
    return node_effects(whole.node, whole.changes, sysctls)


def _moves_jump(change: RulesChange) -> bool:
    """Return whether the chain POSTROUTING of a nat table keeps some rules, but in another order."""
    for name, table in change.after.iptables.items():
        if name.partition(" ")[0] == "nat" and name in change.before.iptables:
            old, new = (side.chains.get("POSTROUTING", ()) for side in (change.before.iptables[name], table))
            kept = set(old).intersection(new)
            if [rule for rule in dict.fromkeys(old) if rule in kept] != [rule for rule in new if rule in kept]:
                return True
    return False


def _add_effects(result: OutlookFields, whole: WholeRun, changes: Sequence[RulesChange], runs: Sequence[ModuleRun],
                 compares_all: bool, is_joint: bool, edits: ModuleEdits | None, own_rows: ComparedRows | None) -> None:
    """Add the joint effect and its causes, as far as they are asked for. Both need the same comparison."""
    # The daily run has no changes, and loads none of this code.
    from ..trace.compare.row_fields import describe_row, describe_rows, listed_rows
    from ..trace.compare.rows import compared_rows
    from .causes import DescribedRow, find_causes

    limit = ALL_DESTINATIONS if compares_all else MOST_DESTINATIONS
    compared = lru_cache(lambda: own_rows or compared_rows(changes, whole.service_of, limit))
    if is_joint:
        result["traffic"] = describe_rows(*compared())

    def described_rows() -> Iterator[DescribedRow]:
        traffic = result["traffic"]
        described = [*traffic["changes"], *traffic.get("unlisted", ())] if traffic else []
        for position, (row, content) in enumerate(listed_rows(compared()[0])):
            yield row, content, described[position] if described else describe_row(row, content, has_chains=False)

    if edits:
        joint = result["traffic"]
        needs_use = may_need_use(joint) if joint else any(edit.get("needs_use") for edit in edits.values())
        # The search often needs no rows, so they are compared only on demand.
        rows = list(described_rows()) if needs_use else []
        lost = [(row, content, change) for row, content, change in rows if content.needs_use]
        result["nodenet_causes"] = find_causes(whole, runs, edits, rows or described_rows(), lost)


def _egress_entries(whole: JointChange, node: NodeState, last: Mapping[str, str] | None) -> list[dict[str, str]]:
    """Return the egress entries before and after a run. Rules alone do not show those without pods on the node."""
    sides = [change.before for change in whole.changes], [change.after for change in whole.changes]
    before, after = ({choice.entry: choice.address for rules in side for choice in SourceChoices(rules).all
                      if choice.chain == EGRESS} for side in sides)
    listed = node.facts.get(LISTED_EGRESS)
    return [before, after] if listed is None else [{**before, **(listed if last is None else last)}, listed]


def outlook_of(whole: JointChange, node: NodeState, traffic: TrafficEffects | None,
               last_egress: Mapping[str, str] | None = None) -> OutlookFields:
    """Return the result for the plans of all modules on a node. ``traffic``: their joint effect, if it is needed.

    ``last_egress``: the egress entries of the last run; None if no list has been edited.
    """
    before = entries_in(change.before for change in whole.changes)
    after = entries_in(change.after for change in whole.changes)
    if any(egress := _egress_entries(whole, node, last_egress)):
        before[EGRESS_ENTRIES], after[EGRESS_ENTRIES] = egress
    has_new_pool = bool(after.get(POOLS, {}).keys() - before.get(POOLS, {}).keys())
    routes = _routes_beside(node, after.get(POOLS, {}))
    has_all_routes = len(routes) <= _MOST_ROUTES
    if not has_all_routes:
        own = union(map(network_ranges, [*before.get(FLOATING_IPS, ()), *after.get(FLOATING_IPS, ())]))
        routes = [(network, gateway) for network, gateway in routes if intersect(network_ranges(network), own)]
    return {"changed": False, "traffic": traffic, "before": before, "after": after,
            "cluster_cidrs": [cidr for change in whole.changes if has_new_pool
                              for cidr in _cluster_cidrs(change.after)],
            "addresses": [route.address for route in node.local_routes()],
            "uplink_addresses": list(_uplink_addresses(node)) if has_new_pool else [],
            "routes": routes, "has_all_routes": has_all_routes,
            "released": sorted(node.facts.get(RELEASED, ())), "pod_names": {},
            "pods": pod_places(node, [pod for side in (before, after) for pod in side.get(FLOATING_IPS, {}).values()])}


def _uplink_addresses(node: NodeState) -> Iterator[str]:
    network = node.read(NETWORK)
    shared = {family: Surroundings.of(network, family).networks for family in network.routes}
    return (route.address for route in node.local_routes()
            if intersect(network_ranges(route.address), shared.get(str(family_of(route.address)), ())))


def _cluster_cidrs(rules: RuleSet) -> list[str]:
    """Return the networks that the rules of kube-proxy treat as those of pods."""
    table = rules.tables.get(PROXY_TABLE)
    options = options_from_tables({rules.family: table}) if isinstance(table, NftTable) else {}
    saved = "".join(table_text(name, content) for name, content in rules.iptables.items())
    options = {**options_from_rules({rules.family: saved}), **options}
    return list((options.get("detect_local") or {}).get("cidrs") or ())


def _routes_beside(node: NodeState, pools: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return network and gateway of the routes that could lead a floating IP to a node.

    Of the routes without a gateway, only those of single addresses count: BGP announces them. Each pod's link
    adds a link-local one, which no floating IP uses.
    """
    pods = union(map(network_ranges, pools))
    return [(route.network, gateway) for routes in node.read(NETWORK).routes.values() for route in routes
            if not route.network.endswith("/0") and not route.network.startswith("fe80:")
            and subtract(network_ranges(route.network), pods)
            for gateway, _interface in route.next_hops
            if gateway or only(network_ranges(route.network)) is not None]
