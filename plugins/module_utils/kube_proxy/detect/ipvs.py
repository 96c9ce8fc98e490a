# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Recognises a node in IPVS mode, and finds kube-proxy's options there."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...cluster.input import cluster_objects, node_name_of
from ...cluster.own_node import find_own_node
from ...netfilter.ipvs import Servers, split_key
from ...netfilter.rules.addresses import host_cidr, parse_address
from ...node_state.state import NodeState
from ...option_table import AUTO
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns
from ..arguments import ProxyParams
from ..ipvs.names import IPVS_INTERFACE, IPVS_SIGN
from ..nftables.names import TABLE
from ..options import IPVS
from ..versions import PROXY_VERSIONS
from .cluster import add_cluster, configured_mode, node_addresses
from .gates import with_gates
from .newer import with_newer_version
from .rules import detect_local_of, options_from_rules
from .running import ask_proxy
from .sources import Source, combine, layout_of, open_options, source_with_version

_IPVS_DEFAULTS: dict[str, Any] = {"scheduler": ProxyParams.scheduler, "strict_arp": False, "exclude_cidrs": []}
#: The first minor version that was compared with the real kube-proxy.
_FIRST = "1.29"
_masquerade = re.compile(r"\n-A KUBE-SERVICES (?:! -s (\S+) )?(?:! -i (\S+) )?.*-CLUSTER-IP (\S+) -j KUBE-MARK-MASQ")


def detect_ipvs(params: ProxyParams, context: RunContext, earlier: EarlierRuns,
                objects: Sequence[Any] | None) -> Detection[ProxyParams] | None:
    """Return the options with those of ``_IPVS_DEFAULTS``; None in other modes. Raises what ``detect`` raises."""
    node, running = context.node, ask_proxy(context.node)
    if params.state != "present" or params.mode != AUTO or params.takeover or not (
            running.mode == IPVS if running and running.mode else _looks_like_ipvs(context, earlier, objects or ())):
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
    accepting = _node_port_addresses(servers or {}, objects or ())
    if params.node_addresses is None:
        params = replace(params, node_addresses=_own_addresses(node, objects or (), node_name, accepting))
    if running:
        sources = [source_with_version("running kube-proxy", running.options, running.version, warnings)]
        sources += [] if sources[0].versions else add_cluster([], objects or (), node_name, warnings)[-1:]
    else:
        found = _options_in_rules({one.tool.family: one.dump.text for one in context.rules_to_remove()})
        if configured_mode(objects or ()) != IPVS:
            found.update(_options_in_servers(servers or {}, accepting))
        sources = add_cluster([Source("rules on the node", found)], objects or (), node_name, warnings)
    detected, conflicts = combine(open_options(params), sources)
    for name, default in {"mode": IPVS, **_IPVS_DEFAULTS}.items():
        source = next((one for one in sources if name in one.options or name == "mode"), Source("default", {}))
        detected[name] = {"value": source.options.get(name, default), "source": source.name}
    params = params.with_detected({name: one["value"] for name, one in detected.items()})
    version = PROXY_VERSIONS[params.layout].minor
    detection = Detection(params, detected, [*warnings, *conflicts], objects=objects, not_compared=(
        f"kube-proxy {version} runs in ipvs mode on this node. That is supported since {_FIRST}" * (version < _FIRST)))
    return with_gates(with_newer_version(detection, sources, node), context, earlier)


def _looks_like_ipvs(context: RunContext, earlier: EarlierRuns, objects: Sequence[Any]) -> bool:
    if earlier.params or TABLE in context.node.table_names():
        return False
    texts = [one.dump.text for one in context.rules_to_remove()]
    return any(IPVS_SIGN in text for text in texts) or (not any("\n-A KUBE-SVC-" in text for text in texts) and (
        configured_mode(objects) == IPVS or any("\n:KUBE-IPVS-FILTER " in text for text in texts)))


def _own_addresses(node: NodeState, objects: Sequence[Any], name: str, accepting: Iterable[str]) -> list[str]:
    return list(dict.fromkeys([one for link, found in node.link_addresses().items() if link != IPVS_INTERFACE
                               for one in found] or [*node_addresses(objects, name), *accepting]))


def _node_port_addresses(servers: Servers, objects: Sequence[Any]) -> list[str]:
    """Return the addresses of virtual servers for ports that are only node ports."""
    try:
        ports = [port for one in objects if one["kind"] == "Service" for port in one["spec"].get("ports") or ()]
        numbers = {str(port.get("nodePort")) for port in ports} - {str(port.get("port")) for port in ports}
    except (LookupError, TypeError, AttributeError):
        # The comparison names the invalid object.
        return []
    return sorted({split_key(key)[1] for key in servers if key.rpartition(":")[2] in numbers})


def _options_in_servers(servers: Servers, accepting: Sequence[str]) -> dict[str, Any]:
    schedulers = Counter(one.scheduler for one in servers.values()).most_common(1)
    return {"nodeport_addresses": [host_cidr(parse_address(one)) for one in accepting],
            **({"scheduler": schedulers[0][0]} if schedulers else {})}


def _options_in_rules(texts: Mapping[str, str]) -> dict[str, Any]:
    options = {name: value for name, value in options_from_rules(texts).items() if name == "masquerade_bit"}
    rules = [one for text in texts.values() for one in _masquerade.findall(text)]
    if ("", "", "dst,dst") in rules:
        options["masquerade_all"] = True
    elif rules:
        cidrs, interface = [one[0] for one in rules if one[0]], rules[0][1]
        options.update(masquerade_all=False,
                       detect_local=detect_local_of(cidrs, interface) if cidrs or interface else None)
    return options
