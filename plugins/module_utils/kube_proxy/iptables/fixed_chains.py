# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chains that do not depend on Services."""

from __future__ import annotations

from ...netfilter.model import IPV4, Chain
from ...netfilter.rules.addresses import host_cidr, parse_address
from ..options import DROP_BIT, ProxyOptions
from . import chain_names

_DROP_MARK = hex(1 << DROP_BIT)
_NODEPORTS_COMMENT = (
    '-m comment --comment "kubernetes service nodeports; NOTE: this must be the last rule in this chain"'
)


def postrouting(options: ProxyOptions) -> Chain:
    """Return KUBE-POSTROUTING, which masquerades marked packets and clears the mark."""
    mark = options.masquerade_mark
    random_fully = " --random-fully" if options.random_fully else ""
    return Chain(chain_names.POSTROUTING, (
        f"-m mark ! --mark {mark}/{mark} -j RETURN",
        f"-j MARK --set-xmark {mark}/0x0",
        f'-m comment --comment "kubernetes service traffic requiring SNAT" -j MASQUERADE{random_fully}',
    ))


def mark_masq(options: ProxyOptions) -> Chain:
    """Return KUBE-MARK-MASQ, which sets the mark for KUBE-POSTROUTING."""
    mark = options.masquerade_mark
    return Chain(chain_names.MARK_MASQ, (f"-j MARK --set-xmark {mark}/{mark}",))


def mark_drop(options: ProxyOptions) -> Chain:
    """Return KUBE-MARK-DROP. The kubelet fills it, unless ``provide_mark_drop`` is set."""
    if not options.provide_mark_drop:
        return Chain(chain_names.MARK_DROP, exists_only=True)
    return Chain(chain_names.MARK_DROP, (f"-j MARK --set-xmark {_DROP_MARK}/{_DROP_MARK}",))


def forward(options: ProxyOptions) -> Chain:
    """Return KUBE-FORWARD, which accepts service traffic if the policy of FORWARD is DROP."""
    mark = options.masquerade_mark
    accept = (
        f'-m comment --comment "kubernetes forwarding rules" -m mark --mark {mark}/{mark} -j ACCEPT',
        '-m comment --comment "kubernetes forwarding conntrack rule" '
        "-m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
    )
    if options.tcp_be_liberal and options.version.conntrack_tcp_liberal:
        return Chain(chain_names.FORWARD, accept)
    return Chain(chain_names.FORWARD, ("-m conntrack --ctstate INVALID -j DROP", *accept))


def firewall(options: ProxyOptions, family: str) -> Chain:
    """Return KUBE-FIREWALL.

    It drops packets that KUBE-MARK-DROP marked, or packets from other hosts to loopback addresses, which the kernel
    accepts if node ports are available there. Otherwise it only has to exist, and the kubelet may have rules in it.
    """
    if options.provide_mark_drop:
        return Chain(chain_names.FIREWALL, (
            '-m comment --comment "kubernetes firewall for dropping marked packets" '
            f"-m mark --mark {_DROP_MARK}/{_DROP_MARK} -j DROP",
        ))
    if not options.serves_localhost(family):
        return Chain(chain_names.FIREWALL, exists_only=True)
    return Chain(chain_names.FIREWALL, (
        '! -s 127.0.0.0/8 -d 127.0.0.0/8 -m comment --comment "block incoming localnet connections" '
        "-m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP",
    ))


def canary() -> Chain:
    """Return KUBE-PROXY-CANARY, an empty chain. If it disappears, kube-proxy knows that the table was flushed."""
    return Chain(chain_names.CANARY)


def nodeport_jumps(options: ProxyOptions, family: str) -> list[str]:
    """Return the last rules of KUBE-SERVICES, which send traffic for the node's own addresses to KUBE-NODEPORTS."""
    if options.nodeport_networks(family):
        return sorted(f"-d {host_cidr(parse_address(text))} {_NODEPORTS_COMMENT} -j {chain_names.NODEPORTS}"
                      for text in options.nodeport_ips(family))
    except_loopback = ""
    if options.version.localhost_nodeports_option and not options.serves_localhost(family):
        except_loopback = "! -d 127.0.0.0/8 " if family == IPV4 else "! -d ::1/128 "
    return [f"{except_loopback}{_NODEPORTS_COMMENT} -m addrtype --dst-type LOCAL -j {chain_names.NODEPORTS}"]
