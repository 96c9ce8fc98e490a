# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Rules and interfaces of programs that run beside kube-proxy.

The firewalls are recordings. The rules of Docker, flannel and node-local DNS are written in the form of theirs.
"""

from __future__ import annotations

from pathlib import Path

from support.harness.node import Node
from support.networks.wired_node import LOCAL_PODS, POD_NETWORK, WiredNode, run_ip

FIREWALLS = Path(__file__).parents[2] / "integration" / "data" / "firewalls"

_DOCKER = """*filter
:FORWARD DROP [0:0]
:DOCKER - [0:0]
:DOCKER-ISOLATION-STAGE-1 - [0:0]
:DOCKER-ISOLATION-STAGE-2 - [0:0]
:DOCKER-USER - [0:0]
-A FORWARD -j DOCKER-USER
-A FORWARD -j DOCKER-ISOLATION-STAGE-1
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o docker0 -j DOCKER
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
-A FORWARD -i docker0 -o docker0 -j ACCEPT
-A DOCKER -d 172.17.0.2/32 ! -i docker0 -o docker0 -p tcp --dport 5000 -j ACCEPT
-A DOCKER-ISOLATION-STAGE-1 -i docker0 ! -o docker0 -j DOCKER-ISOLATION-STAGE-2
-A DOCKER-ISOLATION-STAGE-1 -j RETURN
-A DOCKER-ISOLATION-STAGE-2 -o docker0 -j DROP
-A DOCKER-ISOLATION-STAGE-2 -j RETURN
-A DOCKER-USER -j RETURN
COMMIT
*nat
:DOCKER - [0:0]
-A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
-A OUTPUT ! -d 127.0.0.0/8 -m addrtype --dst-type LOCAL -j DOCKER
-A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
-A DOCKER -i docker0 -j RETURN
-A DOCKER ! -i docker0 -p tcp --dport 5000 -j DNAT --to-destination 172.17.0.2:5000
COMMIT
"""

_FLANNEL = """*filter
:FLANNEL-FWD - [0:0]
-A FORWARD -j FLANNEL-FWD
-A FLANNEL-FWD -s {pods} -j ACCEPT
-A FLANNEL-FWD -d {pods} -j ACCEPT
COMMIT
*nat
:FLANNEL-POSTRTG - [0:0]
-A POSTROUTING -j FLANNEL-POSTRTG
-A FLANNEL-POSTRTG -m mark --mark 0x4000/0x4000 -j RETURN
-A FLANNEL-POSTRTG -s {local} -d {pods} -j RETURN
-A FLANNEL-POSTRTG -s {pods} -d {local} -j RETURN
-A FLANNEL-POSTRTG ! -s {pods} -d {local} -j RETURN
-A FLANNEL-POSTRTG -s {pods} ! -d {multicast} -j MASQUERADE --random-fully
-A FLANNEL-POSTRTG ! -s {pods} -d {pods} -j MASQUERADE --random-fully
COMMIT
"""


def load_firewall(host: Node, name: str) -> None:
    """Load a firewall, such as ``ufw-default``."""
    if (FIREWALLS / f"{name}.nft").exists():
        host.exec("nft", "-f", str(FIREWALLS / f"{name}.nft"))
        return
    for version in "46":
        host.load(f"ipv{version}", (FIREWALLS / f"{name}.v{version}.rules").read_text(encoding="utf-8"))


def add_docker(wired: WiredNode) -> None:
    """Add Docker's bridge, its policy DROP, and a published port."""
    run_ip(wired.node, ["link add docker0 up type bridge", "addr add 172.17.0.1/16 dev docker0"])
    wired.node.load("ipv4", _DOCKER)


def add_flannel(wired: WiredNode) -> None:
    """Add flannel's tunnel and rules."""
    wired.add_vxlan("flannel.1")
    for family, pods, local, multicast in zip(("ipv4", "ipv6"), POD_NETWORK, LOCAL_PODS, ("224.0.0.0/4", "ff00::/8")):
        wired.node.load(family, _FLANNEL.format(pods=pods, local=local, multicast=multicast))


def add_local_dns(wired: WiredNode, cluster_ip: str) -> None:
    """Answer for the cluster IP of DNS on the node itself, without connection tracking."""
    # A bridge without ports stands for the dummy interface, which not every kernel has.
    wired.node.ip("link", "add", "nodelocaldns", "type", "bridge")
    for address in ("169.254.20.10", cluster_ip):
        wired.node.ip("addr", "add", address, "dev", "nodelocaldns")
        wired.servers.listen(wired.node, address, [53])
        for protocol in ("tcp", "udp"):
            query, answer = (f"-p {protocol} -{side} {address} --{side}port 53" for side in "ds")
            wired.node.load("ipv4", "\n".join([
                "*raw", f"-I PREROUTING {query} -j NOTRACK", f"-I OUTPUT {query} -j NOTRACK",
                f"-I OUTPUT {answer} -j NOTRACK", "COMMIT",
                "*filter", f"-I INPUT {query} -j ACCEPT", f"-I OUTPUT {answer} -j ACCEPT", "COMMIT\n"]))
