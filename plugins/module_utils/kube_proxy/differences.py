# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Explain how the rules on a node differ from those of kube-proxy: by service port, and with their common cause."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import node_name_of
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.rules import (
    options_from_rules,
    versions_from_rules,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.running import ask_proxy, last_sync
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.tables import (
    options_from_tables,
    versions_from_tables,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables import chain_names
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.names import TABLE
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables.older_state import is_older_table
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.older_state import is_older_state
from ansible_collections.metal.nodenet.plugins.module_utils.messages import Notice, code_of, short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import PROXY_PROGRAMS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.nftables.plan import TablePlan
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.state_text import render_desired
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.differences import STALE, counted
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.apply import PlannedChange
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.differences import (
    RuleChange,
    summarize_differences,
)

#: Older kubelets write rules in these chains, too.
_KUBELET_CHAINS = (chain_names.FIREWALL, chain_names.MARK_DROP, chain_names.MARK_MASQ, chain_names.POSTROUTING)


def explain_rules(params: Mapping[str, Any], node: NodeState, changes: Sequence[PlannedChange]) -> dict[str, Any]:
    """Return the differences in iptables mode; see :func:`explain_kinds`."""
    changed = [change for change in changes if change]
    current = _current(changed)
    cause = _flushed(changes) or _other_version(params["layout"], versions_from_rules(current)) or _other_option(
        options_from_rules({one.state.desired.family: "".join(render_desired(one.state.desired).values())
                            for one in changed}), options_from_rules(current))
    return explain_kinds(params, node, summarize_differences(changed, chain_names.chain_titles, _owners), cause,
                         map(is_older_state, changed))


def explain_tables(params: Mapping[str, Any], node: NodeState, kinds: dict[str, Any],
                   plans: Mapping[str, TablePlan]) -> dict[str, Any]:
    """Return the differences in nftables mode; see :func:`explain_kinds`. ``plans``: by family."""
    current = {family: plan.before for family, plan in plans.items() if plan and plan.before}
    desired = {family: plan.after for family, plan in plans.items() if plan and plan.after}
    missing = [f"{family} {TABLE}" for family in desired if family not in current]
    cause = Notice("flushed", f"the table does not exist: {', '.join(missing)}") if missing else (
        _other_version(params["layout"], versions_from_tables(current.values()))
        or _other_option(options_from_tables(desired), options_from_tables(current)))
    return explain_kinds(params, node, kinds, cause, (is_older_table(plan) for plan in plans.values() if plan))


def explain_kinds(params: Mapping[str, Any], node: NodeState, kinds: dict[str, Any], cause: str,
                  are_older: Iterable[bool]) -> dict[str, Any]:
    """Return the differences by kind, with the names of service ports and of chains that no Service has.

    ``cause`` is there if the node's name, an option, the version or a flush explains differences. If the rules are
    those of an older state of the cluster, the only kind is ``stale``, and ``last_sync`` tells when kube-proxy last
    updated them.
    """
    if code_of(cause) != "flushed":
        cause = _other_name(node_name_of(params["node_name"]), node) or cause
    if cause:
        return {"cause": cause, **kinds}
    if not all(are_older):
        return kinds
    names = {name for kind in kinds.values() for name in kind["names"]}
    # Sets that all services share only follow them.
    stale = counted([name for name in names if "/" in name] or names)
    return {STALE: stale, **({} if params["saves"] else _age(node))}


def _other_name(node_name: str, node: NodeState) -> str:
    running = ask_proxy(node)
    if running is None or running.node_name in ("", node_name):
        return ""
    return Notice("other-node-name", f"kube-proxy runs as node {short_repr(running.node_name)} (--hostname-override), "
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


def _flushed(changes: Sequence[PlannedChange]) -> str:
    """Return a sentence if tables have none of the rules that every kube-proxy writes."""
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
        return ""
    return Notice("flushed", "there are no rules of kube-proxy on this node" if len(empty) == tables
                  else f"there are no rules of kube-proxy in {', '.join(empty)}, as after a flush")


def _other_version(version: str, versions: Sequence[str]) -> str:
    if not versions or version in versions:
        return ""
    others = versions[0] if len(versions) == 1 else f"{versions[0]} to {versions[-1]}"
    return Notice("other-version",
                  f"layout: {version} is set, but the rules on the node are those of kube-proxy {others}")


def _other_option(desired: Mapping[str, Any], current: Mapping[str, Any]) -> str:
    """Return a sentence if the current rules are made with another option than the desired ones."""
    for name, value in desired.items():
        if contradicts(value, current.get(name)):
            if value is None:
                return Notice("other-option",
                              f"{name} is not set, but the rules on the node use {_text(current[name])}")
            return Notice("other-option",
                          f"{name}: {_text(value)} is set, but the rules on the node use {_text(current[name])}")
    return ""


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


def _age(node: NodeState) -> dict[str, Any]:
    """Return since when the rules can be unchanged, or why that is unknown."""
    processes = node.programs(PROXY_PROGRAMS)
    if not processes:
        return {"proxy": "kube-proxy does not run on this node"}
    synced = last_sync(node)
    if synced is None:
        return {"proxy": "kube-proxy does not answer on its metrics address"}
    return {"last_sync": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(synced))}
