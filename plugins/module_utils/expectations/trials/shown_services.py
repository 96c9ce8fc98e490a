# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the cluster's API server and DNS on a node whose run has no objects for them.

The first of these sources that shows a Service decides:

1. kube-proxy's rules in iptables or nftables mode, which name each Service.
2. What the kubelet gives to the pods: ``KUBERNETES_SERVICE_HOST``, and the nameserver. A Pod can replace both, so the
   value of most pods counts. This also works where eBPF programs replace kube-proxy.
3. The virtual servers of IPVS mode, which have no names. The API server has the first address of the cluster IPs.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import cached_property

from ...kube_proxy.ipvs.names import ipvs_set
from ...kube_proxy.objects.services import is_named_as_dns
from ...kube_proxy.programmed import ProgrammedPort, programmed_ports
from ...netfilter.kernel.namespaces import pids_by_namespace
from ...netfilter.model import FAMILIES
from ...node_state.resolver_files import has_own_resolver, read_resolver
from ...node_state.state import NodeState
from ...sender.attempts import TCP, UDP, family_in
from ...sender.source import Source
from ...trace.model.values import address_number
from ..expectation import as_address
from .targets import API_SERVICE

DNS_PORT = 53
_API_PORT = 443
#: Some programs overwrite their environment, so this many processes of a pod are read, each up to this many bytes.
_MOST_PROCESSES, _MOST_BYTES = 8, 1 << 20
#: The smallest range of cluster IPs.
_SMALLEST_RANGE = 16


def service_of(port: ProgrammedPort) -> str:
    """Return NAMESPACE/NAME; an empty text if the node does not show it."""
    return port.name.partition(":")[0]


class ShownServices:
    """The service ports that a node shows. Methods raise ``NetfilterError``."""

    def __init__(self, node: NodeState, pods: Callable[[], Sequence[Source]]) -> None:
        """``pods``: returns the pods of the node, with their open namespaces."""
        self._node, self._pods = node, pods

    def api_server(self) -> list[ProgrammedPort]:
        """Return the ports of ``API_SERVICE``; none if nothing shows them."""
        if named := [port for port in self._ports if service_of(port) == API_SERVICE]:
            return named
        if given := _most_common(map(_api_server_in, self._processes)):
            ports = self._at(TCP, *given)
        else:
            ports = [port for port in self._lowest_unnamed(TCP, _API_PORT)
                     if address_number(port.cluster_ip) % _SMALLEST_RANGE == 1]
        return [port._replace(name=API_SERVICE) for port in ports]

    def dns(self) -> list[ProgrammedPort]:
        """Return the ports of the cluster's DNS; none if nothing shows them."""
        named = [port for port in self._ports if is_named_as_dns(service_of(port), {})]
        on_port = [port for port in self._ports
                   if port.port == DNS_PORT and service_of(port).startswith("kube-system/")]
        if on_port or named:
            return on_port or named
        if given := _most_common(map(_nameserver_in, self._processes)):
            return self._at(UDP, *given)
        return self._lowest_unnamed(UDP, DNS_PORT)

    @cached_property
    def _ports(self) -> list[ProgrammedPort]:
        return [port for ports in programmed_ports(self._node).values() for port in ports]

    @cached_property
    def _processes(self) -> list[Sequence[str]]:
        """The oldest processes of each pod."""
        inodes = {os.fstat(pod.namespace).st_ino for pod in self._pods() if pod.namespace is not None}
        pids = pids_by_namespace() if inodes else {}
        return [sorted(pids.get(inode, ()), key=int)[:_MOST_PROCESSES] for inode in inodes]

    def _at(self, protocol: str, address: str, number: int) -> list[ProgrammedPort]:
        """Return a port with the name and the endpoints that the rules have for it."""
        in_rules = [port for port in self._ports
                    if (port.protocol, port.cluster_ip, port.port) == (protocol, address, number)]
        return in_rules[:1] or [ProgrammedPort("", protocol, address, number, ())]

    def _lowest_unnamed(self, protocol: str, number: int) -> list[ProgrammedPort]:
        """Return the virtual server of each family that has a port at the lowest cluster IP."""
        ports = [port for port in self._ports if (port.name, port.protocol, port.port) == ("", protocol, number)]
        if not ports:
            return []
        sets = self._node.sets([ipvs_set("CLUSTER-IP", family) for family in FAMILIES], needed=False)
        cluster_ips = {member.partition(",")[0] for ipset in sets.values() for member in ipset.members}
        lowest: dict[str, ProgrammedPort] = {}
        for port in sorted(ports, key=lambda port: address_number(port.cluster_ip)):
            if port.cluster_ip in cluster_ips:
                lowest.setdefault(family_in(port.cluster_ip), port)
        return list(lowest.values())


def _most_common(servers: Iterable[tuple[str, int] | None]) -> tuple[str, int] | None:
    counts = Counter(server for server in servers if server)
    return max(sorted(counts), key=counts.__getitem__, default=None)


def _api_server_in(pids: Sequence[str]) -> tuple[str, int] | None:
    """Return the address and port in the environment of a pod; None if no process has them."""
    for pid in pids:
        # A process can end at any time.
        with suppress(OSError), open(f"/proc/{pid}/environ", "rb") as file:
            entries = file.read(_MOST_BYTES).decode("ascii", "replace").split("\0")
            variables = dict(entry.partition("=")[::2] for entry in entries if entry.startswith("KUBERNETES_SERVICE_"))
            address = as_address(variables.get("KUBERNETES_SERVICE_HOST"))
            port = variables.get("KUBERNETES_SERVICE_PORT", str(_API_PORT))
            if address and port.isdecimal() and len(port) <= 5 and 0 < int(port) < 65536:
                return address, int(port)
    return None


def _nameserver_in(pids: Sequence[str]) -> tuple[str, int] | None:
    """Return the first nameserver of a pod; None if it has that of the node, as with ``dnsPolicy: Default``."""
    for pid in filter(has_own_resolver, pids):
        settings = read_resolver(pid)
        searches_cluster = any("svc" in domain.split(".") for domain in settings.search)
        is_inherited = settings.servers[0] in read_resolver("").servers
        if searches_cluster or not (is_inherited or settings.search):
            return settings.servers[0], DNS_PORT
    return None
