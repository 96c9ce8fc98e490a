# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The iptables rules of IPVS mode. They depend only on the options, and on which sets have members."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import replace

from ...netfilter.model import INSERT, IPV4, Chain, DesiredState, DesiredTable, Jump
from ..iptables.fixed_chains import forward, mark_masq, postrouting
from ..iptables.jumps import jumps
from ..options import ProxyOptions
from .names import FRONTEND_SETS, IPVS_SETS, OUT_FILTER, ipvs_set, node_port_member

FILTER_JUMPS = tuple(Jump(parent, f'-m comment --comment "{text}" -j {target}', INSERT) for parent, target, text in (
    ("INPUT", "KUBE-IPVS-FILTER", "kubernetes ipvs access filter"),
    ("INPUT", "KUBE-PROXY-FIREWALL", "kube-proxy firewall rules"),
    ("INPUT", "KUBE-NODE-PORT", "kubernetes health check rules"),
    ("FORWARD", "KUBE-PROXY-FIREWALL", "kube-proxy firewall rules"),
    ("FORWARD", "KUBE-FORWARD", "kubernetes forwarding rules"),
    ("OUTPUT", OUT_FILTER, "kubernetes ipvs access filter")))
_MARK = "-j KUBE-MARK-MASQ"


def ipvs_chains(options: ProxyOptions, family: str, filled: Collection[str]) -> DesiredState:
    """Return chains and jumps, without the rules of ``OUT_FILTER``. ``filled``: the sets that have members."""
    rules = _Rules(options, family, {*filled, "HEALTH-CHECK-NODE-PORT"})
    tables = {}
    for name, chains, own_jumps in (("nat", rules.nat(), jumps(options, "nat")),
                                    ("filter", rules.filter(), FILTER_JUMPS)):
        by_name = {one.name: one for one in chains}
        tables[name] = DesiredTable(by_name, own_jumps, by_name.__contains__, tolerated_targets=("cali-", "KUBE-"))
    return DesiredState(family, tables)


class _Rules:
    """Renders the chains of one family."""

    def __init__(self, options: ProxyOptions, family: str, filled: Collection[str]) -> None:
        self._options, self._family, self._filled = options, family, filled

    def _match(self, name: str, sides: str = "") -> str:
        sides = sides or ",".join(("dst", "dst", "src")[:1 + IPVS_SETS[name][0].count(",")])
        return f"-m set --match-set {ipvs_set(name, self._family)} {sides}"

    def _if_filled(self, name: str, action: str, head: str = "", sides: str = "") -> list[str]:
        comment = f'-m comment --comment "Kubernetes {IPVS_SETS[name][1]}"'
        return [f"{head}{comment} {self._match(name, sides)} {action}"] if name in self._filled else []

    def nat(self) -> Iterator[Chain]:
        rule, last = self._if_filled, postrouting(self._options)
        yield Chain("KUBE-SERVICES", list(self._services()))
        yield Chain("KUBE-LOAD-BALANCER", [*rule("LOAD-BALANCER-LOCAL", "-j RETURN"), _MARK])
        yield Chain("KUBE-NODE-PORT", [
            one for protocol in ("tcp", "udp", "sctp") for policy, action in (("LOCAL-", "-j RETURN"), ("", _MARK))
            for one in rule(node_port_member(protocol, "", 0, policy)[0], action, f"-p {protocol} ")])
        yield last._replace(rules=[*rule("LOOP-BACK", "-j MASQUERADE"), *last.rules])
        yield mark_masq(self._options)

    def _services(self) -> Iterator[str]:
        rule, options = self._if_filled, self._options
        yield f"-s {'127.0.0.0/8' if self._family == IPV4 else '::1/128'} -j RETURN"
        yield from rule("LOAD-BALANCER", "-j KUBE-LOAD-BALANCER")
        pods = options.pod_cidr(self._family)
        if options.masquerade_all:
            yield from rule("CLUSTER-IP", _MARK)
        elif pods or options.detect_local in ("bridge_interface", "interface_prefix"):
            yield from rule("CLUSTER-IP", _MARK, f"! -s {pods} " if pods else
                            f"! -i {options.interface}{'+' * (options.detect_local == 'interface_prefix')} ")
        else:
            yield from rule("CLUSTER-IP", _MARK, sides="src,dst")
        yield from rule("EXTERNAL-IP", _MARK)
        for name in ("EXTERNAL-IP", "EXTERNAL-IP-LOCAL"):
            yield from rule(name, "-m physdev ! --physdev-is-in -m addrtype ! --src-type LOCAL -j ACCEPT")
            yield from rule(name, "-m addrtype --dst-type LOCAL -j ACCEPT")
        yield "-m addrtype --dst-type LOCAL -j KUBE-NODE-PORT"
        yield from (f"{self._match(one)} -j ACCEPT" for one in ("CLUSTER-IP", "LOAD-BALANCER") if one in self._filled)

    def filter(self) -> Iterator[Chain]:
        rule = self._if_filled
        yield forward(replace(self._options, tcp_be_liberal=True))
        yield Chain("KUBE-NODE-PORT", rule("HEALTH-CHECK-NODE-PORT", "-j ACCEPT"))
        yield Chain("KUBE-PROXY-FIREWALL", rule("LOAD-BALANCER-FW", "-j KUBE-SOURCE-RANGES-FIREWALL"))
        yield Chain("KUBE-SOURCE-RANGES-FIREWALL", [*rule("LOAD-BALANCER-SOURCE-CIDR", "-j RETURN"),
                                                    *rule("LOAD-BALANCER-SOURCE-IP", "-j RETURN"), "-j DROP"])
        yield Chain("KUBE-IPVS-FILTER", [
            *(f"{self._match(name)} -j RETURN" for name in (*FRONTEND_SETS, "HEALTH-CHECK-NODE-PORT")),
            f"-m conntrack --ctstate NEW {self._match('IPVS-IPS')} -j REJECT "
            f"--reject-with {'icmp' if self._family == IPV4 else 'icmp6'}-port-unreachable"])
        yield Chain(OUT_FILTER, exists_only=True)
