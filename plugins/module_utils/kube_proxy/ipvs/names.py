# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The interface, sets, chains and sysctls of IPVS mode."""

from __future__ import annotations

from ...netfilter.model import IPV4

IPVS_INTERFACE = "kube-ipvs0"
_PAIR, _PORTS = "hash:ip,port", "bitmap:port"
#: Type and comment of each set, by its name without the prefix.
IPVS_SETS = {
    "CLUSTER-IP": (_PAIR, "service cluster ip + port for masquerade purpose"),
    "LOOP-BACK": (f"{_PAIR},ip", "endpoints dst ip:port, source ip for solving hairpin purpose"),
    "EXTERNAL-IP": (_PAIR, "service external ip + port for masquerade and filter purpose"),
    "EXTERNAL-IP-LOCAL": (_PAIR, "service external ip + port with externalTrafficPolicy=local"),
    "LOAD-BALANCER": (_PAIR, "service lb portal"),
    "LOAD-BALANCER-LOCAL": (_PAIR, "service load balancer ip + port with externalTrafficPolicy=local"),
    "LOAD-BALANCER-FW": (_PAIR, "service load balancer ip + port for load balancer with sourceRange"),
    **{f"LOAD-BALANCER-SOURCE-{word.upper()}": (
        f"{_PAIR},{kind}", f"service load balancer ip + port + source {word} for packet filter purpose")
       for word, kind in (("cidr", "net"), ("IP", "ip"))},
    **{f"NODE-PORT-{policy}{protocol}{suffix}": (kind, f"nodeport {protocol} port {purpose}{remark}")
       for protocol, suffix, kind, remark in (("TCP", "", _PORTS, ""), ("UDP", "", _PORTS, ""),
                                              ("SCTP", "-HASH", _PAIR, r" with type \'hash ip:port\'"))
       for policy, purpose in (("LOCAL-", "with externalTrafficPolicy=local"), ("", "for masquerade purpose"))},
    "HEALTH-CHECK-NODE-PORT": (_PORTS, "health check node port"),
    "IPVS-IPS": ("hash:ip", ""),
}
#: The sets that have address and port of virtual servers.
FRONTEND_SETS = ("LOAD-BALANCER", "CLUSTER-IP", "EXTERNAL-IP", "EXTERNAL-IP-LOCAL")
OUT_FILTER = "KUBE-IPVS-OUT-FILTER"
#: By table: the chains of only this mode, and those whose names iptables mode uses, too.
IPVS_CHAINS = {"nat": ("KUBE-LOAD-BALANCER", "KUBE-NODE-PORT"),
               "filter": ("KUBE-NODE-PORT", "KUBE-SOURCE-RANGES-FIREWALL", "KUBE-IPVS-FILTER", OUT_FILTER)}
COMMON_CHAINS = {"nat": ("KUBE-SERVICES", "KUBE-POSTROUTING", "KUBE-MARK-MASQ"),
                 "filter": ("KUBE-FORWARD", "KUBE-PROXY-FIREWALL")}
#: kube-proxy writes this rule in no other mode.
IPVS_SIGN = "\n-A KUBE-SERVICES -m addrtype --dst-type LOCAL -j KUBE-NODE-PORT\n"
IPVS_SYSCTLS = dict.fromkeys(("net/ipv4/ip_forward", "net/ipv4/vs/conntrack", "net/ipv4/vs/expire_nodest_conn",
                              "net/ipv4/vs/expire_quiescent_template"), "1")
STRICT_ARP_SYSCTLS = {"net/ipv4/conf/all/arp_ignore": "1", "net/ipv4/conf/all/arp_announce": "2"}


def ipvs_set(name: str, family: str) -> str:
    """Return the whole name of a set. ipset allows 31 characters."""
    return f"KUBE-{name}" if family == IPV4 else f"KUBE-6-{name}"[:31]


def node_port_member(protocol: str, address: str, port: int, policy: str = "") -> tuple[str, str]:
    """Return set and member for a node port. ``policy``: ``LOCAL-`` or nothing."""
    if protocol == "sctp":
        return f"NODE-PORT-{policy}SCTP-HASH", f"{address},sctp:{port}"
    return f"NODE-PORT-{policy}{protocol.upper()}", str(port)
