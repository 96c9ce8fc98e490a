# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the entries that an edit drops while their pods have no rule on this node.

A pod that has restarted or arrived would get its rule in the cluster's step, and lose it in the edit. The rules before
and after the run show neither.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from ..agent.earlier_runs import last_configuration
from ..agent.last_input import recorded_params
from ..cluster.kinds import follows_pod
from ..cluster.lenient import mappings_among
from ..netfilter.errors import NetfilterError
from ..netfilter.rules.addresses import parse_address
from ..node_state.state import NodeState
from ..pods.local import SHOWS_NAMES
from ..pods.lookup import directory_of
from ..pods.records import read_pod_record
from ..pods.selection import SelectedPod, names_pods, pod_selectors, selects
from ..reconcile.states import ModuleOptions
from ..state_dir import StateDir


def dropped_entries(module: str, task: ModuleOptions, node: NodeState) -> list[list[Any]]:
    """Return the name of each entry, its selector, and whether the node shows such a pod without an export."""
    dropped = []
    # The module has reported what is wrong with its own input.
    with suppress(NetfilterError, ValueError, KeyError):
        old = recorded_params(module) or last_configuration(StateDir(task.state_dir), module).params or {}
        # A rollback removes the record. No pod is then known to have its rule.
        record = read_pod_record(module) or {"exported": {}, "addresses": {}}
        for name, selector in _dropped(old, task.to_params()):
            exported = map(SelectedPod._make, record["exported"].get(selector, ()))
            addresses = directory_of(node).addresses_of(selector, exported)
            has_rule = not {*addresses}.isdisjoint(record["addresses"].get(selector, ()))
            if not has_rule and (addresses or not node.read(SHOWS_NAMES)):
                dropped.append([name, selector, bool(addresses)])
    return dropped


def _dropped(old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    old_pods, new_pods = ({parse_address(str(mapping["external"]).partition("/")[0]).text: mapping["endpoint"]
                           for mapping in mappings_among(params.get("mappings")) if follows_pod(mapping)}
                          for params in (old, new))
    yield from ((address, pod) for address, pod in old_pods.items() if new_pods.get(address) != pod)
    old_sources, sources = ({str(entry["from"]) for entry in mappings_among(params.get("entries"))}
                            for params in (old, new))
    # A new network may have the pods.
    if all(map(names_pods, sources - old_sources)):
        yield from ((selector, selector) for selector in pod_selectors(old.get("entries"))
                    if not any(selects(source, selector) for source in sources))
