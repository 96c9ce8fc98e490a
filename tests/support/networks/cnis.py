# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""CNIs that masquerade the traffic of pods by themselves, on a test node.

Debian's real plugins ``bridge`` and ``portmap`` connect the pods of all of them. Only :class:`Bridge` lets the plugin
masquerade. The others imitate the rules of an agent, and the place that it gives them at each start:

    CNI          masquerading in POSTROUTING                   accepting chain in FORWARD
    bridge       one more rule at the end for each pod         none
    flannel      deleted and appended again                    appended if it is missing
    flannel-nft  a table of nftables with the same priority    a chain in that table
    kube-router  appended if it is missing                     moved to the first place
    cilium       moved to the first place                      moved to the first place
    kindnet      a table of nftables with an earlier priority  none
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import sys
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import Any

import pytest

from support.harness.node import LOCK, Node

BRIDGE = "cni0"
_MULTICAST = {"ipv4": "224.0.0.0/4", "ipv6": "ff00::/8"}


@dataclass(frozen=True)
class PodRanges:
    """The networks of one family. The first address of ``local`` is the gateway of the node's pods."""

    cluster: str
    local: str
    #: The addresses of all nodes.
    nodes: Sequence[str] = ()

    @property
    def gateway(self) -> str:
        return str(ip_network(self.local)[1])

    def address(self, number: int) -> str:
        """Return the address with this number in the node's range."""
        return str(ip_network(self.local)[number])


@dataclass(frozen=True)
class CniPod:
    """A network namespace that the plugins have connected."""

    network: Node
    #: By family.
    addresses: Mapping[str, str]
    #: The pod's port by host port, for TCP and UDP.
    host_ports: Mapping[int, int]
    #: The node's end of the pod's link.
    link: str
    #: The result of the plugin ``bridge``, which a container runtime passes to later calls.
    result: Mapping[str, Any]


class MasqueradingCni:
    """The CNI of one node. It writes no rule before :meth:`start` or :meth:`add_pod`."""

    name = ""
    _plugin_masquerades = False

    def __init__(self, node: Node, folder: Path, ranges: Mapping[str, PodRanges]) -> None:
        """``ranges`` has the families of the cluster. ``folder`` gets links to the iptables of the node's backend."""
        self.node, self.ranges = node, ranges
        self.pods: dict[str, CniPod] = {}
        self._tools = folder / f"cni-tools-{node.backend}"
        self._tools.mkdir(parents=True, exist_ok=True)
        for tool in ("iptables", "ip6tables"):
            if not (self._tools / tool).exists():
                (self._tools / tool).symlink_to(str(shutil.which(f"{tool}-{node.backend}")))

    def start(self) -> None:
        """Write the rules that the agent writes when it starts, also if it has run before."""
        for family, ranges in self.ranges.items():
            self._write_rules(family, ranges)

    def add_pod(self, name: str, network: Node, number: int, host_ports: Mapping[int, int] | None = None) -> CniPod:
        """Connect a namespace that has no ``eth0``. In each family, it gets the node's address with this number."""
        addresses = {family: ranges.address(number) for family, ranges in self.ranges.items()}
        result = json.loads(self._call("ADD", name, network, self._bridge_configuration(addresses)))
        [link] = [link["name"] for link in result["interfaces"] if link["name"] != BRIDGE and not link.get("sandbox")]
        pod = self.pods[name] = CniPod(network, addresses, dict(host_ports or {}), link, result)
        if pod.host_ports:
            self._call("ADD", name, network, _portmap_configuration(pod))
        return pod

    def remove_pod(self, name: str) -> CniPod:
        """Delete the link and the rules of a pod. Its namespace and its processes stay."""
        pod = self.pods.pop(name)
        if pod.host_ports:
            self._call("DEL", name, pod.network, _portmap_configuration(pod))
        try:
            self._call("DEL", name, pod.network,
                       {**self._bridge_configuration(pod.addresses), "prevResult": pod.result})
        except AssertionError as error:
            # After a flush, the plugin deletes the link and then misses the pod's chain.
            if not re.search(r"Chain 'CNI-\w+' does not exist|Couldn't load target `CNI-", str(error)):
                raise
        return pod

    def recreate_pod(self, name: str) -> CniPod:
        """Connect a pod again with the same addresses. Only this restores the rules of the plugins after a flush."""
        pod = self.remove_pod(name)
        family, address = next(iter(pod.addresses.items()))
        number = int(ip_address(address)) - int(ip_network(self.ranges[family].local)[0])
        return self.add_pod(name, pod.network, number, pod.host_ports)

    def _write_rules(self, family: str, ranges: PodRanges) -> None:
        """Write the agent's rules of one family. The plugins alone have no agent."""

    def _fill(self, family: str, table: str, chain: str, *rules: str) -> None:
        """Create a chain, or replace its rules."""
        lines = [f"*{table}", f":{chain} - [0:0]", *(f"-A {chain} {rule}" for rule in rules), "COMMIT", ""]
        self.node.load(family, "\n".join(lines))

    def _has(self, family: str, table: str, rule: str) -> bool:
        return self.node.status(self.node.tool(family), *LOCK, "-t", table, "-C", *shlex.split(rule)) == 0

    def _append_if_missing(self, family: str, table: str, rule: str) -> None:
        if not self._has(family, table, rule):
            self.node.load(family, f"*{table}\n-A {rule}\nCOMMIT\n")

    def _write_again(self, family: str, table: str, command: str, rule: str) -> None:
        """Delete a rule if it exists, and add it with ``-A`` or ``-I``."""
        deletion = f"-D {rule}\n" if self._has(family, table, rule) else ""
        self.node.load(family, f"*{table}\n{deletion}{command} {rule}\nCOMMIT\n")

    def _bridge_configuration(self, addresses: Mapping[str, str]) -> dict[str, Any]:
        assigned = [{"address": f"{address}/{ip_network(self.ranges[family].local).prefixlen}",
                     "gateway": self.ranges[family].gateway} for family, address in addresses.items()]
        # An address keeps its MAC address, so that the neighbours of a pod that is created again need not wait.
        mac = (b"\x02\x00" + zlib.crc32(assigned[0]["address"].encode()).to_bytes(4, "big")).hex(":")
        return {"type": "bridge", "bridge": BRIDGE, "isDefaultGateway": True, "hairpinMode": True,
                "ipMasq": self._plugin_masquerades, "ipam": {"type": "static", "addresses": assigned},
                "runtimeConfig": {"mac": mac}}

    def _call(self, command: str, name: str, network: Node, configuration: Mapping[str, Any]) -> str:
        """Run a plugin on the node as a container runtime does, and return its output."""
        variables = {"CNI_COMMAND": command, "CNI_CONTAINERID": name.replace("/", "_"), "CNI_IFNAME": "eth0",
                     "CNI_NETNS": f"/run/netns/{network.name}",
                     "CNI_PATH": _plugins(), "PATH": f"{self._tools}:{os.environ['PATH']}"}
        # A plugin prints its error to standard output, but Node.exec shows only standard error.
        script = 'output=$("$0") || { echo "$output" >&2; exit 1; }; echo "$output"'
        return self.node.exec("env", *(f"{key}={value}" for key, value in variables.items()),
                              "sh", "-c", script, str(_plugins() / configuration["type"]),
                              text=json.dumps({"cniVersion": "1.0.0", "name": "pods", **configuration}))


class Bridge(MasqueradingCni):
    """The plugin ``bridge`` with ``ipMasq``. It also masquerades packets to the pods of other nodes."""

    name = "bridge"
    _plugin_masquerades = True


class Flannel(MasqueradingCni):
    """flanneld with ``--ip-masq``."""

    name = "flannel"

    def _write_rules(self, family: str, ranges: PodRanges) -> None:
        cluster, local = ranges.cluster, ranges.local
        self._fill(family, "nat", "FLANNEL-POSTRTG",
                   "-m mark --mark 0x4000/0x4000 -j RETURN",
                   f"-s {local} -d {cluster} -j RETURN",
                   f"-s {cluster} -d {local} -j RETURN",
                   f"! -s {cluster} -d {local} -j RETURN",
                   f"-s {cluster} ! -d {_MULTICAST[family]} -j MASQUERADE --random-fully",
                   f"! -s {cluster} -d {cluster} -j MASQUERADE --random-fully")
        self._write_again(family, "nat", "-A", "POSTROUTING -j FLANNEL-POSTRTG")
        self._fill(family, "filter", "FLANNEL-FWD", f"-s {cluster} -j ACCEPT", f"-d {cluster} -j ACCEPT")
        self._append_if_missing(family, "filter", "FORWARD -j FLANNEL-FWD")


class FlannelInNftables(MasqueradingCni):
    """flanneld with ``EnableNFTables``. Its chain has the priority of the table nat, so the newer of both comes first.

    A restart replaces only the rules, so the order stays.
    """

    name = "flannel-nft"

    def _write_rules(self, family: str, ranges: PodRanges) -> None:
        ip, cluster, local = "ip" if family == "ipv4" else "ip6", ranges.cluster, ranges.local
        self.node.exec("nft", "-f", "-", text=f"""
            add table {ip} flannel-{family}
            flush table {ip} flannel-{family}
            table {ip} flannel-{family} {{
                chain postrtg {{
                    type nat hook postrouting priority 100
                    meta mark 0x4000 return
                    {ip} saddr {local} {ip} daddr {cluster} return
                    {ip} saddr {cluster} {ip} daddr {local} return
                    {ip} saddr != {cluster} {ip} daddr {local} return
                    {ip} saddr {cluster} {ip} daddr != {_MULTICAST[family]} masquerade fully-random
                    {ip} saddr != {cluster} {ip} daddr {cluster} masquerade fully-random
                }}
                chain forward {{
                    type filter hook forward priority 0
                    {ip} saddr {cluster} accept
                    {ip} daddr {cluster} accept
                }}
            }}
            """)


class KubeRouter(MasqueradingCni):
    """kube-router, which masquerades nothing that goes to a pod or a node. Each sync acts like a start."""

    name = "kube-router"

    def _write_rules(self, family: str, ranges: PodRanges) -> None:
        prefix, set_family = ("", "inet") if family == "ipv4" else ("inet6:", "inet6")
        pods, nodes = f"{prefix}kube-router-pod-subnets", f"{prefix}kube-router-node-ips"
        commands = [f"create {pods} hash:net family {set_family}", f"add {pods} {ranges.cluster}",
                    f"create {nodes} hash:ip family {set_family}", *(f"add {nodes} {node}" for node in ranges.nodes)]
        self.node.exec("ipset", "-exist", "restore", text="\n".join(commands) + "\n")
        self._append_if_missing(family, "nat",
                                f"POSTROUTING -m set --match-set {pods} src -m set ! --match-set {pods} dst "
                                f"-m set ! --match-set {nodes} dst -j MASQUERADE --random-fully")
        self._fill(family, "filter", "KUBE-ROUTER-FORWARD",
                   f"-s {ranges.local} -j ACCEPT", f"-d {ranges.local} -j ACCEPT")
        self._write_again(family, "filter", "-I", "FORWARD -j KUBE-ROUTER-FORWARD")


class Cilium(MasqueradingCni):
    """Cilium beside kube-proxy, with masquerading in iptables and without BPF host routing."""

    name = "cilium"

    def _write_rules(self, family: str, ranges: PodRanges) -> None:
        self._fill(family, "nat", "CILIUM_POST_nat", f"-s {ranges.local} ! -d {ranges.cluster} -j MASQUERADE")
        self._write_again(family, "nat", "-I", "POSTROUTING -j CILIUM_POST_nat")
        self._fill(family, "filter", "CILIUM_FORWARD", f"-i {BRIDGE} -j ACCEPT", f"-o {BRIDGE} -j ACCEPT")
        self._write_again(family, "filter", "-I", "FORWARD -j CILIUM_FORWARD")


class Kindnet(MasqueradingCni):
    """kindnet. Its chain precedes the table nat of both backends."""

    name = "kindnet"

    def start(self) -> None:
        rules = []
        for family, ranges in self.ranges.items():
            protocol = "ip" if family == "ipv4" else "ip6"
            rules.append(f"{protocol} saddr {ranges.cluster} {protocol} daddr != {ranges.cluster} masquerade")
        self.node.exec("nft", "-f", "-", text="\n".join([
            "add table inet kindnet-ipmasq", "delete table inet kindnet-ipmasq", "table inet kindnet-ipmasq {",
            "chain postrouting {", "type nat hook postrouting priority srcnat - 10", *rules, "}", "}", ""]))


CNIS: dict[str, type[MasqueradingCni]] = {
    cni.name: cni for cni in (Bridge, Flannel, KubeRouter, Cilium, Kindnet, FlannelInNftables)}


def _portmap_configuration(pod: CniPod) -> dict[str, Any]:
    mappings = [{"hostPort": host_port, "containerPort": port, "protocol": protocol}
                for host_port, port in pod.host_ports.items() for protocol in ("tcp", "udp")]
    return {"type": "portmap", "runtimeConfig": {"portMappings": mappings}, "prevResult": pod.result}


@cache
def _plugins() -> Path:
    """Return the directory of the plugins: where ``tests/tools/setup.sh`` has unpacked them, or that of the machine."""
    for root in (Path(sys.prefix) / "slow", Path(sys.prefix) / "lab", Path("/")):
        if (root / "usr/lib/cni/bridge").exists():
            return root / "usr/lib/cni"
    pytest.fail("The Debian package containernetworking-plugins is missing. Run: tests/tools/setup.sh slow",
                pytrace=False)
