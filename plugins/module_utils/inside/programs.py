# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads what the rules of other programs say about the networks of pods.

A rule that exempts a destination from masquerading proves little, because operators also list their partners and
offices there. So this file tells the networks that a program names as those of its pods from all other exemptions.

Felix and kube-proxy count only while they run. Otherwise the collection may have written their rules, and may change
them between the look of a run and its write. What cannot be read shows nothing.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ..cluster.inside import networks_among
from ..cluster.lenient import list_or_empty, value_at
from ..kube_proxy.detect.running import ask_proxy
from ..kube_proxy.iptables.read_options import options_from_rules
from ..kube_proxy.ipvs.read_options import options_from_ipvs_rules
from ..kube_proxy.nftables.mode import NFTABLES_MODE
from ..kube_proxy.nftables.read_options import options_from_tables
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel.programs import FELIX_PROGRAMS, PROXY_PROGRAMS
from ..netfilter.model import IPV4
from ..netfilter.nftables.model import NFT_FAMILIES, NftTable
from ..netfilter.nftables.own_table import TABLE as OWN_TABLE
from ..netfilter.nftables.spelling import networks_in
from ..netfilter.rules.addresses import family_of
from ..node_state.state import NodeState

_FELIX_TABLE = "calico"
#: The ids of Felix's sets: the pools with ``natOutgoing``, and all pools in newer and older versions.
_MASQUERADED_POOLS, _ALL_POOLS = ("masq-ipam-pools",), ("network-ip-pools", "all-ipam-pools")
#: The ipsets in which kube-router, Antrea and Kube-OVN have the networks of the present nodes or subnets.
_POD_SETS = ("kube-router-pod-subnets", "inet6:kube-router-pod-subnets", "ANTREA-POD-IP", "ANTREA-POD-IP6",
             "ovn40subnets", "ovn60subnets")

# These patterns read a rule of either dataplane, behind the name of its chain in iptables or of its table in nftables.
_VALUE = r"(\{[^}]*\}|@\S+|[0-9a-f.:/]+)"
_MASQUERADES = r"(?=.*(?:-j (?:MASQUERADE|SNAT)| masquerade| snat)\b)"
#: The rules in which a CNI names the network of all pods, and that of the pods on this node.
_OF_CLUSTER = (rf"^(?:FLANNEL-POSTRTG|flannel-ipv[46]|WEAVE) {_MASQUERADES}(?:-s|ip6? saddr) {_VALUE}",
               rf"^POSTROUTING {_MASQUERADES}(?=.*flanneld masq)-s {_VALUE}",
               rf"^KIND-MASQ-AGENT -d {_VALUE} .*-j RETURN")
_OF_NODE = (rf"^(?:CILIUM_POST_nat|ANTREA-POSTROUTING) {_MASQUERADES}-s {_VALUE}",
            rf"^CNI-[0-9a-f]{{24}} -d {_VALUE} .*-j ACCEPT",
            rf"^cni_plugins_masquerade {_MASQUERADES}.*daddr != {_VALUE}")
_EXEMPTIONS = (rf"(?:(?<!!) -d| daddr) {_VALUE} .*(?:-j RETURN|-j ACCEPT|\breturn|\baccept)\b",
               rf"^{_MASQUERADES}.*(?:! -d| daddr !=) {_VALUE}")
_other_nat_rules = re.compile(r"\n-A (?!KUBE-|cali-|PREROUTING |OUTPUT )(.*)").findall
_nat_addresses = re.compile(r"^(?:-A |nat-)cali-nat-outgoing .*(?:--to-source|snat to) ([0-9.]+)", re.MULTILINE).findall


class ShownNetworks(NamedTuple):
    """What one node shows in one family."""

    #: Felix's pools. Those without ``natOutgoing`` can be disabled ones, which only exempt a network.
    pools: Sequence[str] = ()
    masqueraded_pools: Sequence[str] = ()
    #: What kube-proxy takes for pods: the cluster CIDR, or the podCIDR of this node.
    of_proxy: Sequence[str] = ()
    #: What the CNI names as the network of all pods, and as those of single nodes.
    of_cni: Sequence[str] = ()
    of_nodes: Sequence[str] = ()
    #: All destinations that any program exempts from masquerading.
    exemptions: Sequence[str] = ()


def read_shown(node: NodeState, family: str) -> ShownNetworks:
    """Return the networks of one family."""
    saves = _iptables_texts(node, family)
    rules = list(_nat_rules(node, family, saves))

    def matching(patterns: Sequence[str]) -> list[str]:
        return [text for rule, table in rules for pattern in patterns if (match := re.search(pattern, rule))
                for text in _values(match[1], table)]

    parts = (_of_proxy(node, family, saves), matching(_OF_CLUSTER), [*matching(_OF_NODE), *_members(node, _POD_SETS)],
             matching(_EXEMPTIONS))
    return ShownNetworks(*read_pools(node, family)[:2], *(_networks(texts, family) for texts in parts))


def read_pools(node: NodeState, family: str) -> ShownNetworks:
    """Return only the pools of Felix. This reads no rules of iptables."""
    return ShownNetworks(*(_networks(_pools(node, family, ids), family) for ids in (_ALL_POOLS, _MASQUERADED_POOLS)))


def read_nat_addresses(node: NodeState) -> set[str]:
    """Return the ``natOutgoingAddress`` in the rules of Felix. No link needs to have it."""
    if not node.programs(FELIX_PROGRAMS):
        return set()
    table = _table(node, NFT_FAMILIES[IPV4], _FELIX_TABLE)
    native = [f"{name} {rule}" for name, chain in table.chains.items() for rule in chain.rules] if table else []
    return {address for text in (*_iptables_texts(node, IPV4), *native) for address in _nat_addresses(text)}


def _networks(texts: Iterable[str], family: str) -> list[str]:
    """Return the networks of a family among addresses, networks and ranges. A single address is none."""
    networks: list[str] = []
    for text in set(texts):
        with suppress(ValueError, TypeError):
            networks += networks_among(networks_in([text]))
    single = "/32" if family == IPV4 else "/128"
    return sorted({network for network in networks
                   if family_of(network.partition("/")[0]) == family and not network.endswith(single)})


def _iptables_texts(node: NodeState, family: str) -> list[str]:
    with suppress(NetfilterError):
        return [dump.text for dump in node.dumps(family).values()]
    return []


def _table(node: NodeState, nft_family: str, name: str) -> NftTable | None:
    with suppress(NetfilterError):
        if f"{nft_family} {name}" in node.all_tables():
            return node.table(nft_family, name)
    return None


def _members(node: NodeState, names: Iterable[str]) -> list[str]:
    with suppress(NetfilterError):
        return [member for ipset in node.sets(names, needed=False).values() for member in ipset.members]
    return []


def _pools(node: NodeState, family: str, set_ids: Sequence[str]) -> list[str]:
    if not node.programs(FELIX_PROGRAMS):
        return []
    names = [f"cali{family[-1]}0{set_id}" for set_id in set_ids]
    table = _table(node, NFT_FAMILIES[family], _FELIX_TABLE)
    return [*_members(node, names), *(element for name in names for element in _values(f"@{name}", table))]


def _of_proxy(node: NodeState, family: str, saves: Sequence[str]) -> list[str]:
    """Only its answer shows the network with ``masqueradeAll``, and only its rules if it does not answer."""
    def known_options() -> Iterator[Mapping[str, Any]]:
        if running := ask_proxy(node):
            yield running.options
        for text in saves:
            yield options_from_ipvs_rules({family: text})
            yield options_from_rules({family: text})
        if table := _table(node, NFT_FAMILIES[family], NFTABLES_MODE.table):
            yield options_from_tables({family: table})

    if not node.programs(PROXY_PROGRAMS):
        return []
    return next(filter(None, (list(list_or_empty(value_at(options, "detect_local", "cidrs")))
                              for options in known_options())), [])


def _nat_rules(node: NodeState, family: str, saves: Sequence[str]) -> Iterator[tuple[str, NftTable | None]]:
    """Yield the rules that can choose a source, each with the table that has its sets in nftables."""
    for text in saves:
        yield from ((rule, None) for rule in _other_nat_rules(text.partition("*nat\n")[2].partition("\nCOMMIT")[0]))
    names: list[tuple[str, str]] = []
    with suppress(NetfilterError):
        names = node.native_tables(family)
    for nft_family, name in names:
        if nft_family in ("netdev", "bridge") or name in (OWN_TABLE, _FELIX_TABLE, NFTABLES_MODE.table):
            continue
        table = _table(node, nft_family, name)
        for chain in table.chains.values() if table else ():
            is_source_nat = "type nat hook postrouting" in " ".join(chain.declaration)
            yield from ((f"{name} {rule}", table) for rule in chain.rules if is_source_nat or "masquerade" in rule)


def _values(text: str, table: NftTable | None) -> list[str]:
    """Return the elements of a named or an anonymous set, or a single value."""
    if not text.startswith("@"):
        return text.strip("{ }").split(", ")
    return list(table.sets[text[1:]].elements) if table and text[1:] in table.sets else []
