# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the mode and the options that a node has before a run, where the run changes them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ...node_state.state import NodeState
from ...reconcile.dataplane import DataplanePlan
from ..arguments import FEATURE_GATES, ProxyParams
from ..differences import contradicts
from ..gates import changed_gates
from ..modes import WRITABLE_MODES
from ..versions import PROXY_VERSIONS
from .running import ask_proxy
from .sources import DEFAULTS, LAYOUT, supported_versions


def observed_changes(params: ProxyParams, node: NodeState,
                     plans: Sequence[DataplanePlan]) -> dict[str, tuple[Any, Any]]:
    """Return the old and the new value of each option that a running kube-proxy or the rules show to change.

    ``plans``: the plan for the new mode, and the removal of the other one, if there is one.
    """
    if not any(plans):
        return {}
    changes = _of_running_proxy(params, node)
    modes = sorted({mode for plan in plans for mode in WRITABLE_MODES[plan.name].modes_before(plan)})
    if modes and modes != [params.mode]:
        changes["mode"] = " and ".join(modes), params.mode
    if len(modes) == 1 and modes[0] in WRITABLE_MODES:
        current = next(WRITABLE_MODES[plan.name].options_in(plan, is_desired=False)
                       for plan in plans if plan.name == modes[0])
        changes.update(_of_rules(params, current, WRITABLE_MODES[params.mode].options_in(plans[0], is_desired=True)))
    return changes


def _of_running_proxy(params: ProxyParams, node: NodeState) -> dict[str, tuple[Any, Any]]:
    running = ask_proxy(node)
    if running is None:
        return {}
    changes = {name: (value, getattr(params, name)) for name, value in running.options.items()
               if name in DEFAULTS and value != getattr(params, name)}
    gates = changed_gates(running.gates, PROXY_VERSIONS[params.layout])
    if gates != changed_gates(params.feature_gates or {}, PROXY_VERSIONS[params.layout]):
        changes[FEATURE_GATES] = gates, params.feature_gates
    for version in supported_versions(running.version, []):
        if PROXY_VERSIONS[version].minor != PROXY_VERSIONS[params.layout].minor:
            changes[LAYOUT] = version, params.layout
    return changes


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
