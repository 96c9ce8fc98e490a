# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads Services and their endpoints back from rules, for a node that has no copy of its old objects.

That is the case after kube-proxy, and for a cluster file that is on the node.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from ..cluster.kept_fields import SERVICE_LABEL
from ..kube_proxy.iptables import chain_names
from ..kube_proxy.iptables import outlines as of_iptables
from ..kube_proxy.nftables import names
from ..kube_proxy.nftables import outlines as of_nftables
from ..kube_proxy.review.outline import Frontend
from ..netfilter.nftables.model import NftTable
from ..netfilter.rules.text import target_of
from ..trace.compare.frontends import cluster_ips
from ..trace.evaluate.rule_set import RuleSet
from ..trace.model.ranges import intersect
from ..trace.model.values import network_ranges
from .expectation import EXTERNAL_IP, LOAD_BALANCER
from .layout import ClusterLayout

_MAPS = (names.SERVICE_IPS, names.SERVICE_NODEPORTS, names.NO_ENDPOINT_SERVICES, names.NO_ENDPOINT_NODEPORTS)
_endpoints = re.compile(
    r"(?:--to-destination|dnat(?: ip6?)? to|\d :) \[?([0-9a-f.:]+)\]?(?::| \. )(\d+)(?![\w.:])").findall
#: Only with the external traffic policy Local, the chains of a Service treat the node's own connections apart.
_has_local_policy = re.compile(r"--src-type LOCAL|fib saddr type local").search


class WrittenServices:
    """The Services in the rules of a node."""

    def __init__(self, families: Sequence[RuleSet]) -> None:
        self._frontends: dict[str, list[Frontend]] = defaultdict(list)
        self._cluster_ips: set[str] = set()
        #: The rules in the chains of each service port and of its endpoints, and the ports with only local ones.
        self._rules: dict[str, list[str]] = defaultdict(list)
        self._internally_local: set[str] = set()
        for rules in families:
            addresses = cluster_ips(rules)
            for frontend in sorted({*self._read_iptables(rules), *self._read_nftables(rules)}):
                self._frontends[frontend.service.partition(":")[0]].append(frontend)
                if frontend.address and intersect(network_ranges(frontend.address), addresses):
                    self._cluster_ips.add(frontend.address)

    def _read_iptables(self, rules: RuleSet) -> set[Frontend]:
        tables = rules.iptables
        frontends = of_iptables.frontends_in(tables, *tables)
        ports = {chain_names.port_hash(frontend.service, frontend.protocol): frontend.service for frontend in frontends}
        for table in tables.values():
            self._internally_local.update(chain_names.port_name_in(rule)
                                          for rule in table.chains.get(chain_names.SERVICES, ())
                                          if target_of(rule).startswith(("KUBE-SVL-", "DROP")))
            for chain, texts in table.chains.items():
                if port := ports.get(chain_names.port_hash_of(chain)):
                    self._rules[port] += [*texts, *(rule for target in map(target_of, texts)
                                                    for rule in table.chains.get(target, ()))]
        return frontends

    def _read_nftables(self, rules: RuleSet) -> set[Frontend]:
        table = rules.tables.get(names.TABLE)
        if not isinstance(table, NftTable):
            return set()
        for name, chain in table.chains.items():
            self._rules[names.service_in(name)] += chain.rules
        verdicts = table.sets[names.SERVICE_IPS].elements.values() if names.SERVICE_IPS in table.sets else ()
        self._internally_local.update(names.service_in(verdict) for verdict in verdicts if "goto local-" in verdict)
        return of_nftables.frontends_in(table, *_MAPS)

    def objects(self, layout: ClusterLayout, node_of: Callable[[str], str]) -> Iterator[Any]:
        """Yield the objects of a layout, with these Services in place of its own."""
        yield from layout.items_without(self._frontends)
        for path, frontends in self._frontends.items():
            namespace, _slash, name = path.partition("/")
            metadata = {"namespace": namespace, "name": name, "labels": {SERVICE_LABEL: name}}
            balancers = _balancers(layout, path, frontends)
            yield {"kind": "Service", "metadata": metadata, **self._service(frontends, balancers)}
            for port, protocol in sorted({(frontend.service, frontend.protocol) for frontend in frontends}):
                for address, number in sorted(set(_endpoints("\n".join(self._rules[port])))):
                    yield {"kind": "EndpointSlice", "metadata": metadata,
                           "ports": [{"name": port.partition(":")[2], "protocol": protocol, "port": int(number)}],
                           "endpoints": [{"addresses": [address], "nodeName": node_of(address)}]}

    def _service(self, frontends: Sequence[Frontend], balancers: set[str]) -> dict[str, Any]:
        """Return ``spec`` and ``status``."""
        ports: dict[str, dict[str, Any]] = {}
        for service, address, protocol, number in frontends:
            port = ports.setdefault(service, {"name": service.partition(":")[2], "protocol": protocol})
            port["port" if address else "nodePort"] = int(number)
        addresses = {frontend.address for frontend in frontends if frontend.address}
        external_ips = addresses - self._cluster_ips - balancers
        is_local = any(_has_local_policy(rule) for service in ports for rule in self._rules[service])
        spec = {"ports": list(ports.values()), "clusterIPs": sorted(addresses & self._cluster_ips),
                "externalIPs": sorted(external_ips),
                "externalTrafficPolicy": "Local" if is_local else "Cluster",
                "internalTrafficPolicy": "Cluster" if self._internally_local.isdisjoint(ports) else "Local"}
        ingress = [{"ip": address} for address in sorted(addresses - self._cluster_ips - external_ips)]
        return {"spec": spec, "status": {"loadBalancer": {"ingress": ingress}}}


def _balancers(layout: ClusterLayout, service: str, frontends: Sequence[Frontend]) -> set[str]:
    """Return the addresses that may be a load balancer's. Not all rules tell these from external IPs."""
    new = list(layout.frontends(service)) if service in layout.services else []
    has_node_port = not all(frontend.address for frontend in frontends)
    kinds = {frontend.address: frontend.kind for frontend in new}
    return {frontend.address for frontend in frontends
            if kinds.get(frontend.address, LOAD_BALANCER if has_node_port else EXTERNAL_IP) == LOAD_BALANCER}
