# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the mode and the options that a node has before a run, where the run changes them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.rules import options_from_rules
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.running import ask_proxy
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.sources import (
    DEFAULTS,
    LAYOUT,
    supported_versions,
)
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.detect.tables import options_from_tables
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.differences import contradicts
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import SERVICES
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.ipvs.names import IPVS_SIGN
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import IPTABLES, NFTABLES
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.plan.state_text import render_desired
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.dataplane import DataplanePlan
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.iptables.plan import IptablesPlan
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.nftables.plan import NftablesPlan


def observed_changes(params: ProxyParams, node: NodeState,
                     plans: Sequence[DataplanePlan]) -> dict[str, tuple[Any, Any]]:
    """Return the old and the new value of each option that a running kube-proxy or the rules show to change.

    ``plans``: the plan for the new mode, and the removal of the other one, if there is one.
    """
    if not any(plans):
        return {}
    changes = _of_running_proxy(params, node)
    modes = sorted({mode for plan in plans for mode in _modes(plan)})
    if modes and modes != [params.mode]:
        changes["mode"] = " and ".join(modes), params.mode
    if modes in ([IPTABLES], [NFTABLES]):
        current = next(_options(plan, is_desired=False) for plan in plans if plan.name == modes[0])
        changes.update(_of_rules(params, current, _options(plans[0], is_desired=True)))
    return changes


def _of_running_proxy(params: ProxyParams, node: NodeState) -> dict[str, tuple[Any, Any]]:
    running = ask_proxy(node)
    if running is None:
        return {}
    changes = {name: (value, getattr(params, name)) for name, value in running.options.items()
               if name in DEFAULTS and value != getattr(params, name)}
    for version in supported_versions(running.version, []):
        if PROXY_VERSIONS[version].minor != PROXY_VERSIONS[params.layout].minor:
            changes[LAYOUT] = version, params.layout
    return changes


def _modes(plan: DataplanePlan) -> Iterator[str]:
    """Yield the mode of the current rules of each family that has rules for services."""
    if isinstance(plan, NftablesPlan) and any(table.before for table in plan.tables.values()):
        yield NFTABLES
    for change in plan.changes if isinstance(plan, IptablesPlan) else ():
        dump = change.state.current.dump
        if "nat" in dump.tables and dump.tables["nat"].chains.get(SERVICES):
            yield "ipvs" if IPVS_SIGN in dump.text else IPTABLES


def _options(plan: DataplanePlan, is_desired: bool) -> dict[str, Any]:
    """Return the options that the desired or the current rules show."""
    if isinstance(plan, NftablesPlan):
        return options_from_tables({family: table for family, change in plan.tables.items()
                                    if (table := change.after if is_desired else change.before)})
    texts: dict[str, str] = {}
    for state in (change.state for change in plan.changes) if isinstance(plan, IptablesPlan) else ():
        text = "".join(render_desired(state.desired).values()) if is_desired else state.current.dump.text
        texts[state.desired.family] = texts.get(state.desired.family, "") + text
    return options_from_rules(texts)


def _of_rules(params: ProxyParams, current: Mapping[str, Any],
              desired: Mapping[str, Any]) -> Iterator[tuple[str, tuple[Any, Any]]]:
    """Yield the options that differ. Both sides come from rules, because several values can give the same rules."""
    # In nftables mode, no rule shows that these options are off.
    switches = {"masquerade_all": params.masquerade_all, "detect_local": params.detect_local}
    desired = {**{name: value for name, value in switches.items() if not value}, **desired}
    for name in current.keys() & desired.keys():
        old, new = current[name], desired[name]
        if name == "nodeport_addresses":
            # Rules have addresses of the node, and not the networks that selected them.
            if new and not old:
                yield name, (old, params.nodeport_addresses)
        elif contradicts(new, old) or contradicts(old, new):
            yield name, (_without_mode(old), _without_mode(new))


def _without_mode(value: Any) -> Any:
    """Rules do not tell whether the networks of ``detect_local`` are those of the cluster or of the node."""
    return {"cidrs": value["cidrs"]} if isinstance(value, dict) and value["cidrs"] else value
