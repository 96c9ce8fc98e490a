# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Turns a drawn site into an export, and into the variables of its hosts."""

from __future__ import annotations

from typing import Any

from support.samples.builders import Object, endpoint, endpoint_slice, kubernetes_node, running_pod, service
from support.sites.addresses import FIRST_POOL, IPV4
from support.sites.layout import CALICO, NUMBERS, OWN, POD_PORT, Layout, Service
from support.sites.plays import Entries

_CALICO_API = "crd.projectcalico.org/v1"


def export(layout: Layout) -> Object:
    """The Nodes have only the addresses of their first link."""
    nodes = [{**kubernetes_node(f"node{number}", addresses=[{"type": "InternalIP", "address": plan.node(number)}
                                                            for plan in layout.plans]),
              "spec": {"podCIDRs": [plan.block(FIRST_POOL, number) for plan in layout.plans]}} for number in NUMBERS]
    pods = [running_pod(pod.name, f"node{pod.node}", *map(pod.address, layout.plans)) for pod in layout.pods]
    services = [item for drawn in layout.services for item in _service_objects(layout, drawn)]
    calico = _calico_objects(layout) if layout.network in (CALICO, OWN) else []
    return {"apiVersion": "v1", "kind": "List", "items": [*nodes, *pods, *services, *calico]}


def _service_objects(layout: Layout, drawn: Service) -> list[Object]:
    protocol, plans = drawn.protocol.upper(), layout.plans
    port = {"name": "http", "port": 80, "protocol": protocol}
    cluster_ips, routed = ([plan.at(place, drawn.number) for plan in plans] for place in ("services", "routed"))
    spec: dict[str, Any] = {"type": drawn.kind, "clusterIP": cluster_ips[0], "clusterIPs": cluster_ips,
                            "externalTrafficPolicy": "Local" if drawn.is_local else "Cluster"}
    if drawn.kind == "ClusterIP":
        spec["externalIPs"] = routed
    else:
        port["nodePort"] = drawn.node_port
    if drawn.kind == "LoadBalancer":
        spec |= {"lb": routed,
                 "loadBalancerSourceRanges": [plan.of_client(client) for client in drawn.only_for for plan in plans]}
    return [service(drawn.name, "shop", [port], **spec),
            *(endpoint_slice(*(endpoint(pod.address(plan), node=f"node{pod.node}") for pod in drawn.endpoints),
                             name=f"{drawn.name}-{plan.family}", service_name=drawn.name, namespace="shop",
                             port=POD_PORT, protocol=protocol, address_type="IPv4" if plan.family == IPV4 else "IPv6")
              for plan in plans)]


def _calico_objects(layout: Layout) -> list[Object]:
    pools = [{"cidr": plan.pool(pool), "natOutgoing": masquerades}
             for pool, masquerades in layout.pools.items() for plan in layout.plans]
    if layout.exempted_client:
        pools += [{"cidr": plan.network(layout.exempted_client), "natOutgoing": False, "nodeSelector": "!all()"}
                  for plan in layout.plans]
    settings = {"default": {}, **{f"node.node{number}": {"natOutgoingAddress": layout.nat_address(number)}
                                  for number in layout.nat_addresses}}
    named = [*(("IPPool", f"pool-{position}", spec) for position, spec in enumerate(pools)),
             *(("FelixConfiguration", name, spec) for name, spec in settings.items())]
    return [{"apiVersion": _CALICO_API, "kind": kind, "metadata": {"name": name}, "spec": spec}
            for kind, name, spec in named]


def proxy_options(layout: Layout) -> dict[str, Any]:
    return {"mode": layout.proxy_mode, "layout": "1.34", "families": [plan.family for plan in layout.plans],
            "detect_local": {"cidrs": [plan.pool(FIRST_POOL) for plan in layout.plans]}}


def host_variables(layout: Layout, entries: Entries, number: int) -> dict[str, Any]:
    """Return the variables of the role ``node`` for one host."""
    mappings = [{"external": floating_ip.address(plan), "endpoint": floating_ip.pod.name,
                 "announce": floating_ip.place == "eth0", "outgoing": floating_ip.is_outgoing,
                 **({"ports": list(floating_ip.ports)} if floating_ip.ports else {})}
                for floating_ip in entries.floating_ips for plan in layout.plans]
    egress = [{"from": entry.sources(plan), **({"to": list(map(plan.network, entry.to))} if entry.to else {}),
               **({"address": plan.at("eth0", entry.base + number), "announce": True} if entry.base else
                  {"address": "keep"})} for entry in entries.egress for plan in layout.plans]
    variables = {"calico_nat_floating_ip_mappings": mappings, "calico_nat_floating_ip_allow_empty": True,
                 "node_egress": egress, "node_ingress": [entry.options() for entry in entries.ingress],
                 "node_name": f"node{number}", "node_backend": layout.backend, "node_kube_nat": layout.network == OWN}
    if layout.has_export:
        variables["node_cluster"] = "cluster.json"
    if layout.network == OWN:
        variables |= {f"kube_nat_{name}": value for name, value in proxy_options(layout).items()}
        variables |= {"node_calico_nat": True, "calico_nat_dataplane": "iptables", "calico_nat_host_ips": False,
                      "calico_nat_service_loop_block": False}
    return variables
