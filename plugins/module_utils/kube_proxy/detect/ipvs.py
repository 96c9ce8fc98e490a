# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises a node in IPVS mode, and finds kube-proxy's options there."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...cluster.input import cluster_objects, node_name_of
from ...cluster.own_node import find_own_node
from ...node_state.state import NodeState
from ...option_table import AUTO
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns
from ...reconcile.origin import Origin
from ..arguments import ProxyParams
from ..ipvs.names import IPVS_INTERFACE, IPVS_SIGN
from ..ipvs.read_options import node_port_addresses, options_from_ipvs_rules, options_from_servers
from ..nftables.names import TABLE
from ..options import IPVS
from ..versions import PROXY_VERSIONS
from .cluster import configured_mode, node_addresses, read_clues
from .decide import Clues, Evidence
from .gates import with_gates
from .newer import with_newer_version
from .node_ports import NODE_PORTS, NodePorts
from .running import ask_proxy
from .sources import LAYOUT, Source, decide_layout, layout_of, open_options, source_with_version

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
    node_name = find_own_node(node_name_of(params.node_name), params, objects, warnings, node).name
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
    detected, sources = _detected(params, context, known_objects, accepting, warnings)
    params = params.with_detected({name: setting["value"] for name, setting in detected.items()})
    detection = Detection(params, detected, warnings, objects=objects)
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


def _detected(params: ProxyParams, context: RunContext, objects: Sequence[Any], accepting: Sequence[str],
              warnings: list[str]) -> tuple[dict[str, dict[str, Any]], list[Source]]:
    """Return value and source of each option, and what tells the version."""
    cluster, running = read_clues(objects, node_name_of(params.node_name), warnings), ask_proxy(context.node)
    versions = [cluster.version]
    if running:
        source = source_with_version(Origin.RUNNING, running.version, warnings)
        versions = [source] if source.versions else versions
        clues, of_ipvs = Clues(running=running.options), _ipvs_options({Origin.RUNNING: running.options})
    else:
        shown = _shown(context, objects, accepting)
        ports = NodePorts.of_value(shown[NODE_PORTS]) if NODE_PORTS in shown else None
        clues = Clues(Evidence(shown, node_ports=ports), cluster)
        of_ipvs = _ipvs_options({Origin.RULES: shown, Origin.PROXY_CONFIG: cluster.options})
    detected = {}
    for name in open_options(params):
        if name == LAYOUT:
            value, origin = decide_layout(versions, warnings)
        else:
            (value, _first_origin), origin, warning, _unknown = clues.decide(name)
            warnings += filter(None, [warning])
        detected[name] = {"value": value, "source": origin}
    return {**detected, **of_ipvs}, versions


def _shown(context: RunContext, objects: Sequence[Any], accepting: Sequence[str]) -> dict[str, Any]:
    """Return the options that rules and virtual servers show. ``accepting``: the addresses of node ports."""
    options = options_from_ipvs_rules({rules.tool.family: rules.dump.text for rules in context.rules_to_remove()})
    if configured_mode(objects) != IPVS:
        options.update(options_from_servers(context.node.virtual_servers() or {}, accepting))
    return options


def _ipvs_options(told: Mapping[Origin, Mapping[str, Any]]) -> dict[str, dict[str, Any]]:
    """Return value and source of the mode, and of the options that only this mode has. The first source wins."""
    detected = {"mode": {"value": IPVS, "source": next(iter(told))}}
    for name, default in _IPVS_DEFAULTS.items():
        detected[name] = next(({"value": options[name], "source": origin} for origin, options in told.items()
                               if name in options), {"value": default, "source": Origin.DEFAULT})
    return detected


def _own_addresses(node: NodeState, objects: Sequence[Any], name: str, accepting: Iterable[str]) -> list[str]:
    return list(dict.fromkeys([one for link, found in node.link_addresses().items() if link != IPVS_INTERFACE
                               for one in found] or [*node_addresses(objects, name), *accepting]))
