# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells from kube-proxy's rules whether the feature gate ``AllowServiceExternalIPs`` is off."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.arguments import ProxyParams
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.gates import EXTERNAL_IPS_GATE, GATES
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.iptables.chain_names import SERVICES, port_hash
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.nftables import names
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.cluster import Cluster, read_cluster
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.objects.services import ServicePort
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.options import MODES, NFTABLES
from ansible_collections.metal.nodenet.plugins.module_utils.kube_proxy.versions import PROXY_VERSIONS
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.text import target_of
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext

#: A port whose cluster IP has rules, whether one of its external IPs has one, and whether it has the chain for these.
_PortRules = tuple[ServicePort, bool, bool]


def rules_lack_external_ips(params: ProxyParams, objects: Any, context: RunContext) -> bool:
    """Return whether the rules show that kube-proxy knows external IPs, and serves none.

    Missing rules alone can be those of an older state of the cluster. But for a Service that has only external IPs,
    kube-proxy still writes the chain for external traffic, to which nothing leads then.
    """
    version = PROXY_VERSIONS[params.layout]
    if params.state != "present" or params.mode not in MODES:
        return False
    if version.minor_number < GATES[EXTERNAL_IPS_GATE].first:
        return False
    if objects is None:
        objects = [{"kind": "Service", **service} for service in params.services or ()]
    services = [item for item in objects if isinstance(item, dict) and item.get("kind") == "Service"
                and isinstance(item.get("spec"), dict) and item["spec"].get("externalIPs")]
    try:
        return bool(services) and _has_only_unused_chains(params, read_cluster(services, version), context)
    except (ValueError, NetfilterError):
        # The comparison names the invalid object, or the rules that cannot be read.
        return False


def _has_only_unused_chains(params: ProxyParams, cluster: Cluster, context: RunContext) -> bool:
    read_rules = _in_table if params.mode == NFTABLES else _in_chains
    has_unused_chain = False
    for family in context.families():
        ports = [port for port in cluster.ports[family] if port.external_ips]
        for port, is_served, has_chain in read_rules(context, family, ports):
            if is_served:
                return False
            has_unused_chain |= has_chain and not port.node_port and not port.load_balancer_vips
    return has_unused_chain


def _in_chains(context: RunContext, family: str, ports: Sequence[ServicePort]) -> Iterator[_PortRules]:
    for tables in (rules.dump.tables for rules in context.rules() if rules.tool.family == family):
        chains = tables["nat"].chains if "nat" in tables else {}
        targets = set(map(target_of, chains.get(SERVICES, ())))
        # A rule begins with its destination: -d 192.0.2.1/32
        served = {(rule.partition("/")[0], target_of(rule)) for rule in chains.get(SERVICES, ())}
        for port in ports:
            suffix = port_hash(port.name, port.key.protocol)
            external = f"KUBE-EXT-{suffix}"
            if not targets.isdisjoint((f"KUBE-SVC-{suffix}", f"KUBE-SVL-{suffix}")):
                yield (port, any((f"-d {ip}", external) in served for ip in port.external_ips),
                       bool(chains.get(external)))


def _in_table(context: RunContext, family: str, ports: Sequence[ServicePort]) -> Iterator[_PortRules]:
    table = context.node.table(family, names.TABLE)
    if table is None or names.SERVICE_IPS not in table.sets:
        return
    served = table.sets[names.SERVICE_IPS].elements
    for port in ports:
        ending = f" . {port.key.protocol} . {port.port}"
        external = table.chains.get(f"external-{names.port_base(port.key)}")
        if port.cluster_ip + ending in served:
            yield port, any(ip + ending in served for ip in port.external_ips), bool(external and external.rules)
