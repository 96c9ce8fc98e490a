# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads kube-proxy's options and version back from the tables that this package renders."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from typing import Any

from ...netfilter.nftables.model import NftChain, NftTable
from ...netfilter.nftables.observers import effective_rules
from ...netfilter.rules.addresses import BITS
from ..options import EVERY_ADDRESS, LOCALHOST_CIDRS, PRIMARY, detect_local_of
from ..versions import PROXY_VERSIONS, ProxyVersion, versions_with
from . import names

_MARK = re.compile(r"^meta mark & (0x[0-9a-f]+) ")
#: Masquerading of traffic to cluster IPs: from other sources than pods, or of all traffic.
_MASQUERADE = re.compile(r'^ip6? daddr (?:@cluster-ips|[0-9a-f.:]+)(?: \w+ dport \d+)?'
                         r'(?: ip6? saddr != (\S+)| iif(?:name)? != "([^"]+)")?'
                         r' (?:meta mark set|jump mark-for-masquerade)')
_POD_TRAFFIC = re.compile(r'^(?:ip6? saddr (\S+)|iif(?:name)? "([^"]+)") goto .*"short-circuit pod traffic"')

_NO_CHAIN = NftChain()


def options_from_tables(tables: Mapping[str, NftTable]) -> dict[str, Any]:
    """Return the options that kube-proxy's tables show, by family. An option that no rule tells is missing."""
    options: dict[str, Any] = {}
    for table in tables.values():
        for rule in effective_rules(table.chains.get(names.MASQUERADING, _NO_CHAIN).rules):
            found = _MARK.search(rule)
            if found:
                options["masquerade_bit"] = int(found[1], 16).bit_length() - 1
    cidrs = {family: _nodeport_cidrs(table, family) for family, table in tables.items()
             if names.NODEPORT_IPS in table.sets or _leaves_tcp_to_listener(table)}
    if cidrs:
        # No list of networks selects no address.
        options["nodeport_addresses"] = ([cidr for of_family in cidrs.values() for cidr in of_family]
                                         if all(cidrs.values()) else [PRIMARY])
    return {**options, **_masquerading(tables.values())}


def node_port_cidrs(tables: Mapping[str, NftTable]) -> dict[str, list[str]]:
    """Return the CIDRs on which the tables accept node ports, for each family whose table tells that."""
    return {family: _nodeport_cidrs(table, family) for family, table in tables.items()
            if names.NODEPORT_IPS in table.sets
            or any("fib daddr type local" in rule for rule in table.chains.get(names.SERVICES, _NO_CHAIN).rules)}


def _nodeport_cidrs(table: NftTable, family: str) -> list[str]:
    addresses = table.sets.get(names.NODEPORT_IPS)
    cidrs = [EVERY_ADDRESS[family]] if addresses is None else [f"{ip}/{BITS[family]}" for ip in addresses.elements]
    return [*cidrs, LOCALHOST_CIDRS[family]] if _leaves_tcp_to_listener(table) else cidrs


def _leaves_tcp_to_listener(table: NftTable) -> bool:
    """Return whether a table rejects node ports on localhost, except those of TCP."""
    return names.LOCALHOST_REJECTS in table.sets and f"{names.LOCALHOST_REJECT_PREFIX}tcp" not in table.chains


def _masquerading(tables: Iterable[NftTable]) -> dict[str, Any]:
    """Return ``masquerade_all`` and ``detect_local``, if there are rules that tell them."""
    masquerades_all = False
    cidrs: dict[str, None] = {}
    interface = ""
    for table in tables:
        for name, chain in table.chains.items():
            # A newer version may have other rules above this one.
            for rule in islice(effective_rules(chain.rules), None if name == names.SERVICES else 1):
                found = _MASQUERADE.search(rule) or _POD_TRAFFIC.search(rule)
                if found and found[1]:
                    cidrs[found[1]] = None
                elif found and found[2]:
                    interface = found[2]
                elif found:
                    masquerades_all = True
    if detect_local := detect_local_of(list(cidrs), interface, wildcard="*"):
        return {"masquerade_all": masquerades_all, "detect_local": detect_local}
    return {"masquerade_all": True} if masquerades_all else {}


def versions_from_tables(tables: Iterable[NftTable]) -> list[str]:
    """Return the kube-proxy versions that write such tables, the oldest first; none if there is no table."""
    versions: list[ProxyVersion] = []
    for table in tables:
        versions = versions_with(versions or PROXY_VERSIONS.values(), nftables_mode=True,
                                 nftables_hairpin_set=names.HAIRPIN_CONNECTIONS in table.sets)
        # These three signs are ignored if no version that is left has them.
        versions = versions_with(versions, nftables_early_filters=_has_early_filters(table)) or versions
        versions = versions_with(versions, nftables_masquerades_by_port=_masquerades_by_port(table)) or versions
        if names.LOCALHOST_REJECTS in table.sets:
            versions = [version for version in versions if version.nftables_localhost_gate is not None] or versions
        versions = versions_with(versions, nftables_single_dnat=_has_single_dnat(table))
    return [version.name for version in versions]


def _has_single_dnat(table: NftTable) -> bool | None:
    """Return whether a service port with one endpoint has a rule without a map; None if there is no such port."""
    rules = [rule for name, chain in table.chains.items() if name.startswith(("service-", "local-"))
             for rule in chain.rules if " dnat " in rule]
    if any("numgen random mod 1 " in rule for rule in rules):
        return False
    return True if any("numgen" not in rule for rule in rules) else None


def _has_early_filters(table: NftTable) -> bool | None:
    """Return what the base chains tell that all versions have. Others may be left over from an earlier version."""
    return _majority([" priority -110;" in " ".join(table.chains[name].declaration)
                      for name in ("filter-input", "filter-forward", "filter-output") if name in table.chains])


def _masquerades_by_port(table: NftTable) -> bool | None:
    return _majority([" dport " in rule for name, chain in table.chains.items()
                      if name.startswith(("service-", "local-"))
                      for rule in islice(effective_rules(chain.rules), 1) if _MASQUERADE.search(rule)])


def _majority(votes: Sequence[bool]) -> bool | None:
    """Return the more frequent value; None if there is none."""
    return None if 2 * sum(votes) == len(votes) else 2 * sum(votes) > len(votes)
