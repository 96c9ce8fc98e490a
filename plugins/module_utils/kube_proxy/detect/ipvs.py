# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises a node in IPVS mode, and finds kube-proxy's options there."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from ...cluster.input import cluster_objects, node_name_of
from ...cluster.own_node import find_own_node
from ...node_state.state import NodeState
from ...option_table import AUTO
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns
from ..arguments import ProxyParams
from ..ipvs.names import IPVS_INTERFACE, IPVS_SIGN
from ..ipvs.read_options import node_port_addresses, options_from_ipvs_rules, options_from_servers
from ..nftables.names import TABLE
from ..options import IPVS
from ..versions import PROXY_VERSIONS
from .cluster import add_cluster, configured_mode, node_addresses
from .gates import with_gates
from .newer import with_newer_version
from .running import ask_proxy
from .sources import RULES, RUNNING, Source, combine, layout_of, open_options, source_with_version

_IPVS_DEFAULTS: dict[str, Any] = {"scheduler": ProxyParams.scheduler, "strict_arp": False, "exclude_cidrs": []}
#: The first minor version that was compared with the real kube-proxy.
_FIRST = "1.29"


def detect_ipvs(params: ProxyParams, context: RunContext, earlier: EarlierRuns,
                objects: Sequence[Any] | None) -> Detection[ProxyParams] | None:
    """Return the options with those of ``_IPVS_DEFAULTS``; None in other modes. Raises what ``detect`` raises."""
    node = context.node
    if not _is_ipvs(params, context, earlier, objects or ()):
        return None
    warnings: list[str] = []
    objects = cluster_objects(params, objects, warnings)
    node_name = find_own_node(node_name_of(params.node_name), params, objects, warnings).name
    params = replace(params, mode=IPVS, layout=layout_of(params.layout), node_name=node_name)
    servers = node.virtual_servers()
    if servers is None and params.saves:
        return Detection(params, {}, not_compared=(
            "kube-proxy runs in ipvs mode on this node. Save the output of ipvsadm -Sn as "
            f"{node_name}.ipvsadm-save, and that of ipset save as {node_name}.ipset-save"))
    known_objects = objects or ()
    accepting = node_port_addresses(servers or {}, known_objects)
    if params.node_addresses is None:
        params = replace(params, node_addresses=_own_addresses(node, known_objects, node_name, accepting))
    sources = _sources(context, known_objects, node_name, accepting, warnings)
    detected, conflicts = combine(open_options(params), sources)
    detected.update(_ipvs_options(sources))
    params = params.with_detected({name: setting["value"] for name, setting in detected.items()})
    detection = Detection(params, detected, [*warnings, *conflicts], objects=objects)
    if (version := PROXY_VERSIONS[params.layout].minor) < _FIRST:
        detection = replace(detection, not_compared=(
            f"kube-proxy {version} runs in ipvs mode on this node. That is supported since {_FIRST}"))
    return with_gates(with_newer_version(detection, sources, node), context, earlier)


def _is_ipvs(params: ProxyParams, context: RunContext, earlier: EarlierRuns, objects: Sequence[Any]) -> bool:
    running = ask_proxy(context.node)
    if params.state != "present" or params.mode != AUTO or params.takeover:
        return False
    if running and running.mode:
        return running.mode == IPVS
    if earlier.params or TABLE in context.node.table_names():
        return False
    return _looks_like_ipvs([rules.dump.text for rules in context.rules_to_remove()], objects)


def _looks_like_ipvs(saves: Sequence[str], objects: Sequence[Any]) -> bool:
    if any(IPVS_SIGN in text for text in saves):
        return True
    if any("\n-A KUBE-SVC-" in text for text in saves):
        return False
    return configured_mode(objects) == IPVS or any("\n:KUBE-IPVS-FILTER " in text for text in saves)


def _sources(context: RunContext, objects: Sequence[Any], node_name: str, accepting: Sequence[str],
             warnings: list[str]) -> list[Source]:
    """Return the running kube-proxy, or else the rules and the cluster. ``accepting``: addresses of node ports."""
    if running := ask_proxy(context.node):
        source = source_with_version(RUNNING, running.options, running.version, warnings)
        # The Node object is the last source of the cluster.
        return [source] if source.versions else [source, add_cluster([], objects, node_name, warnings)[-1]]
    options = options_from_ipvs_rules({rules.tool.family: rules.dump.text for rules in context.rules_to_remove()})
    if configured_mode(objects) != IPVS:
        options.update(options_from_servers(context.node.virtual_servers() or {}, accepting))
    return add_cluster([Source(RULES, options)], objects, node_name, warnings)


def _ipvs_options(sources: Sequence[Source]) -> dict[str, dict[str, Any]]:
    """Return value and source of the mode, and of the options that only this mode has."""
    detected = {"mode": {"value": IPVS, "source": sources[0].name}}
    for name, default in _IPVS_DEFAULTS.items():
        source = next((source for source in sources if name in source.options), Source("default", {name: default}))
        detected[name] = {"value": source.options[name], "source": source.name}
    return detected


def _own_addresses(node: NodeState, objects: Sequence[Any], name: str, accepting: Iterable[str]) -> list[str]:
    return list(dict.fromkeys([one for link, found in node.link_addresses().items() if link != IPVS_INTERFACE
                               for one in found] or [*node_addresses(objects, name), *accepting]))
