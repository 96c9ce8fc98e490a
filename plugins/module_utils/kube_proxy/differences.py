# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Explain how the rules on a node differ from those of kube-proxy: by service port, and with their common cause."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ..cluster.input import node_name_of
from ..finding import DRIFT, REWRITE, Code, Finding
from ..messages import short_repr
from ..netfilter.kernel.programs import PROXY_PROGRAMS
from ..netfilter.nftables.plan import TablePlan
from ..netfilter.plan.state_text import render_desired
from ..node_state.state import NodeState
from ..reconcile.differences import STALE, Differences, Names
from ..reconcile.iptables.change import PlannedChange
from ..reconcile.iptables.differences import RuleChange, summarize_differences
from .arguments import ProxyParams
from .detect.node_ports import NodePorts
from .detect.running import ask_proxy, last_sync
from .iptables import chain_names
from .iptables.older_state import is_older_state
from .iptables.read_options import options_from_rules, versions_from_rules
from .nftables.names import TABLE
from .nftables.older_state import is_older_table
from .nftables.read_options import node_port_cidrs, options_from_tables, versions_from_tables
from .options import PRIMARY, former_addresses

#: Older kubelets write rules in these chains, too.
_KUBELET_CHAINS = (chain_names.FIREWALL, chain_names.MARK_DROP, chain_names.MARK_MASQ, chain_names.POSTROUTING)
FLUSHED = Code("flushed", DRIFT, "the named families and tables have no rules of kube-proxy", REWRITE)
OTHER_VERSION = Code("other-version", DRIFT, "the rules are those of another version of kube-proxy",
                     "Remove kube_nat_layout, so that the version is detected")
OTHER_OPTION = Code("other-option", DRIFT, "the rules were written with another value of an option of kube-proxy",
                    "Correct kube-proxy's option or your variable. While kube-proxy runs, its options are detected, "
                    "so you can remove the variable")
OTHER_NODE_NAME = Code("other-node-name", DRIFT,
                       "kube-proxy runs under another node name, so it selects other local endpoints",
                       "Start kube-proxy with the name of the Node object as --hostname-override")


def explain_rules(params: ProxyParams, node: NodeState, changes: Sequence[PlannedChange]) -> Differences:
    """Return the differences in iptables mode; see :func:`explain_kinds`."""
    changed = [change for change in changes if change]
    current = _current(changed)
    cause = _flushed(changes) or _other_version(params.layout, versions_from_rules(current)) or _other_option(
        options_from_rules({one.state.desired.family: "".join(render_desired(one.state.desired).values())
                            for one in changed}), options_from_rules(current))
    return explain_kinds(params, node, summarize_differences(changed, chain_names.chain_titles, _owners), cause,
                         map(is_older_state, changed), [change.state.desired.family for change in changed])


def explain_tables(params: ProxyParams, node: NodeState, kinds: Differences,
                   plans: Mapping[str, TablePlan]) -> Differences:
    """Return the differences in nftables mode; see :func:`explain_kinds`. ``plans``: by family."""
    current = {family: plan.before for family, plan in plans.items() if plan and plan.before}
    desired = {family: plan.after for family, plan in plans.items() if plan and plan.after}
    missing = [f"{family} {TABLE}" for family in desired if family not in current]
    options = options_from_tables(current)
    selects_nothing = not NodePorts(node_port_cidrs(current)).addresses
    if selects_nothing or _lacks_node_address(options.get("nodeport_addresses", ()), params, node):
        options.pop("nodeport_addresses", None)
    cause = FLUSHED.message(f"the table does not exist: {', '.join(missing)}") if missing else (
        _other_version(params.layout, versions_from_tables(current.values()))
        or _other_option(options_from_tables(desired), options))
    changed = {family: plan for family, plan in plans.items() if plan}
    return explain_kinds(params, node, kinds, cause, map(is_older_table, changed.values()), list(changed))


def _lacks_node_address(selected: Sequence[str], params: ProxyParams, node: NodeState) -> bool:
    """Return whether node ports are open on no address, or only on former ones. Then the option can still fit."""
    if selected == [PRIMARY]:
        return selected == list(params.nodeport_addresses or [PRIMARY])
    return bool(selected) and former_addresses(selected, node.addresses()) == list(selected)


def explain_kinds(params: ProxyParams, node: NodeState, kinds: Differences, cause: Finding | None,
                  are_older: Iterable[bool], families: Sequence[str]) -> Differences:
    """Return the differences by kind, with the names of service ports and of chains that no Service has.

    ``cause`` is there if the node's name, an option, the version or a flush explains differences. If the rules are
    those of an older state of the cluster, the only kind is ``stale``, and ``last_sync`` tells when kube-proxy last
    updated them. ``families``: those that differ.
    """
    if cause is None or cause.code != FLUSHED.name:
        cause = _other_name(node_name_of(params.node_name), node) or cause
    if cause:
        return kinds._replace(cause=cause)
    if not all(are_older):
        return kinds
    # Sets that all services share only follow them.
    stale = Differences({STALE: Names.of([name for name in kinds.names if "/" in name] or kinds.names)},
                        families=families)
    return stale if params.saves else _with_age(stale, node)


def _other_name(node_name: str, node: NodeState) -> Finding | None:
    running = ask_proxy(node)
    if running is None or running.node_name in ("", node_name):
        return None
    return OTHER_NODE_NAME.message(f"kube-proxy runs as node {short_repr(running.node_name)} (--hostname-override), "
                                   f"but this node is {short_repr(node_name)}")


def _owners(change: RuleChange) -> Iterator[tuple[str, Sequence[str], Sequence[str]]]:
    """Yield service ports with their rules. Rules in the chains of all Services name their service port."""
    if change.title:
        yield change.title.partition(" ")[0], change.removed, change.added
        return
    owners: dict[str, tuple[list[str], list[str]]] = {}
    for index, rules in enumerate((change.removed, change.added)):
        for rule in rules:
            owners.setdefault(chain_names.port_name_in(rule) or change.chain, ([], []))[index].append(rule)
    for name, (removed, added) in owners.items():
        yield name, removed, added


def _flushed(changes: Sequence[PlannedChange]) -> Finding | None:
    """Return the cause if tables have none of the rules that every kube-proxy writes."""
    empty, tables = [], 0
    for change in changes:
        current = change.state.current
        for name in ("filter", "nat"):
            tables += 1
            chains = current.dump.tables[name].chains if name in current.dump.tables else {}
            if not any(rules for chain, rules in chains.items()
                       if chain.startswith("KUBE-") and chain not in _KUBELET_CHAINS):
                empty.append(f"{current.label} {name}")
    if not empty:
        return None
    return FLUSHED.message("there are no rules of kube-proxy on this node" if len(empty) == tables
                           else f"there are no rules of kube-proxy in {', '.join(empty)}, as after a flush")


def _other_version(version: str, versions: Sequence[str]) -> Finding | None:
    if not versions or version in versions:
        return None
    others = versions[0] if len(versions) == 1 else f"{versions[0]} to {versions[-1]}"
    return OTHER_VERSION.message(
        f"layout: {version} is set, but the rules on the node are those of kube-proxy {others}")


def _other_option(desired: Mapping[str, Any], current: Mapping[str, Any]) -> Finding | None:
    """Return the cause if the current rules are made with another option than the desired ones."""
    for name, value in desired.items():
        if contradicts(value, current.get(name)):
            if value is None:
                return OTHER_OPTION.message(f"{name} is not set, but the rules on the node use {_text(current[name])}")
            return OTHER_OPTION.message(
                f"{name}: {_text(value)} is set, but the rules on the node use {_text(current[name])}")
    return None


def contradicts(desired: Any, current: Any) -> bool:
    """Return whether two values of an option cannot be the same. Rules that would tell a value may be missing."""
    if isinstance(desired, dict) and isinstance(current, dict):
        return desired["interface"] != current["interface"] or contradicts(desired["cidrs"], current["cidrs"])
    if isinstance(desired, list) and isinstance(current, list):
        return not set(desired) <= set(current) and not set(current) <= set(desired)
    return current is not None and current != desired


def _text(value: Any) -> str:
    """Return the value of an option as short as possible."""
    if isinstance(value, dict):
        value = value["cidrs"] or value["interface"]
    if isinstance(value, list):
        return ", ".join(map(str, value)) or "none"
    return short_repr(value).strip("'")


def _current(changes: Sequence[PlannedChange]) -> dict[str, str]:
    return {change.state.desired.family: change.state.current.dump.text for change in changes}


def _with_age(stale: Differences, node: NodeState) -> Differences:
    """Add since when the rules can be unchanged, or why that is unknown."""
    if not node.programs(PROXY_PROGRAMS):
        return stale._replace(proxy="kube-proxy does not run on this node")
    synced = last_sync(node)
    if synced is None:
        return stale._replace(proxy="kube-proxy does not answer on its metrics address")
    return stale._replace(last_sync=synced)
