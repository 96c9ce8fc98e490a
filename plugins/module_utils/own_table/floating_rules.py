# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Writes and reads the part of ``floating_ip`` in the collection's table.

A client connects to a floating IP with ``ports``. The chain ``fip-dnat`` sees only the first packet. It translates that
if its port is open, and otherwise drops it. Felix's chain has no rule for this address: it can be in iptables-legacy,
where it would outlast a flush of nftables, and open all ports.

Beside Felix, ``fip-dnat`` also has the floating IPs without ``ports``, each with one rule for all its packets.

With ``outgoing``, ``fip-outgoing`` gives the address to the connections of the pod that leave the cluster. With
``announce``, the address is in the set ``fip-announced``, from which the announcements follow.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from ipaddress import ip_address
from itertools import groupby

from ..cluster.inside import ClusterAddresses
from ..netfilter.nftables import own_table
from ..netfilter.nftables.model import NFT_FAMILIES, NftChain, NftSet, NftTable
from ..netfilter.nftables.own_table import (
    FLOATING_IP_MODULE,
    announced_in,
    base_chain,
    part_of,
    rules_of,
    set_of_addresses,
    with_announced,
)
from ..netfilter.nftables.spelling import address_set
from .floating_ip import FloatingIP
from .mapping_keys import MappingKeys, PortRange, joined_ports

#: Before the translations of all other programs. That of the source also comes before ``egress_nat``.
_DNAT_PRIORITY, _SNAT_PRIORITY = -101, 88
_MOST_LISTED = 8
_open_ports = re.compile(r"ip6? daddr (\S+) (tcp|udp|sctp) dport \{? ?([0-9, -]+?) ?\}? dnat to ").match
_all_ports = re.compile(r"ip6? daddr (\S+) dnat to ").match
_outgoing = re.compile(r"ip6? saddr \S+ snat to (\S+)").match


def render_part(family: str, floating_ips: Sequence[FloatingIP], announced: Collection[str],
                inside: ClusterAddresses, beside_felix: bool = False) -> NftTable | None:
    """Return the part for the floating IPs of one family; None if they need none."""
    ip, sets, chains = NFT_FAMILIES[family], dict[str, NftSet](), dict[str, NftChain]()
    translated = [floating for floating in floating_ips if floating.keys.ports or beside_felix]
    if translated:
        chains.update(_dnat_chains(ip, translated))
    snat = _hairpin_rules(ip, translated)
    if outgoing := [floating for floating in floating_ips if floating.keys.outgoing]:
        if inside.nodes:
            sets[own_table.FIP_NODES] = set_of_addresses(family, inside.nodes)
        chains[own_table.FIP_OUTGOING] = _outgoing_chain(family, outgoing, inside)
        snat.append(f"jump {own_table.FIP_OUTGOING}")
    if snat:
        chains[own_table.FIP_SNAT] = base_chain("nat", "postrouting", _SNAT_PRIORITY, snat)
    return with_announced(NftTable(sets, chains) if chains else None, FLOATING_IP_MODULE, family, announced)


def _dnat_chains(ip: str, floating_ips: Sequence[FloatingIP]) -> dict[str, NftChain]:
    chains = {own_table.FIP_DNAT: NftChain((), [rule for floating in floating_ips for rule in _dnat(ip, floating)])}
    for name, hook in ((own_table.FIP_PREROUTING, "prerouting"), (own_table.FIP_OUTPUT, "output")):
        chains[name] = base_chain("nat", hook, _DNAT_PRIORITY, [f"jump {own_table.FIP_DNAT}"])
    return chains


def _hairpin_rules(ip: str, floating_ips: Sequence[FloatingIP]) -> list[str]:
    """Return one rule for each pod, which would not accept a packet from its own address. It uses the first address.

    The rule comes before those of kube-proxy and portmap, so it must leave their connections alone.
    """
    addresses: dict[str, list[str]] = {}
    for floating in floating_ips:
        addresses.setdefault(floating.internal.text, []).append(floating.external.text)
    return [f"{ip} daddr {pod} {ip} saddr {pod} ct original {ip} daddr {_covering(own)} snat to {own[0]}"
            for pod, own in addresses.items()]


def _covering(addresses: Sequence[str]) -> str:
    """Return a match for some addresses. Many get one range, because each trace would try each element of a set."""
    if len(addresses) <= _MOST_LISTED:
        return address_set(addresses)
    return address_set([f"{min(addresses, key=ip_address)}-{max(addresses, key=ip_address)}"])


def _outgoing_chain(family: str, floating_ips: Sequence[FloatingIP], inside: ClusterAddresses) -> NftChain:
    ip, rules = NFT_FAMILIES[family], own_table.inner_connections(family, inside.pods)
    if inside.nodes:
        rules.append(f"{ip} daddr @{own_table.FIP_NODES} return")
    rules += [f"{ip} saddr {floating.internal.text} snat to {floating.external.text}" for floating in floating_ips]
    return NftChain((), rules)


def _dnat(ip: str, floating: FloatingIP) -> Iterator[str]:
    if floating.keys.ports is None:
        yield f"{ip} daddr {floating.external.text} dnat to {floating.internal.text}"
        return
    for protocol, ranges in groupby(floating.keys.ports, lambda ports: ports.protocol):
        numbers = [ports.numbers for ports in ranges]
        listed = f"{{ {', '.join(numbers)} }}" if numbers[1:] else numbers[0]
        yield f"{ip} daddr {floating.external.text} {protocol} dport {listed} dnat to {floating.internal.text}"
    yield f"{ip} daddr {floating.external.text} drop"


def with_all_ports(table: NftTable | None) -> list[str]:
    """Return the floating IPs without ``ports`` that a table translates. It has them only beside Felix."""
    return [match[1] for match in filter(None, map(_all_ports, rules_of(table, own_table.FIP_DNAT)))]


def keys_in(table: NftTable | None) -> dict[str, MappingKeys]:
    """Return the keys that a table shows, by floating IP."""
    ports: dict[str, list[PortRange]] = {}
    for match in filter(None, map(_open_ports, rules_of(table, own_table.FIP_DNAT))):
        ranges = (text.split("-") for text in match[3].split(", "))
        ports.setdefault(match[1], []).extend(PortRange(match[2], int(ends[0]), int(ends[-1])) for ends in ranges)
    outgoing = {match[1] for match in filter(None, map(_outgoing, rules_of(table, own_table.FIP_OUTGOING)))}
    announced = set(announced_in(part_of(table, FLOATING_IP_MODULE)))
    return {external: MappingKeys(external in announced, external in outgoing,
                                  joined_ports(ports[external]) if external in ports else None)
            for external in sorted({*ports, *outgoing, *announced})}
