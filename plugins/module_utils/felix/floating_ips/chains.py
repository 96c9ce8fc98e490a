# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Chains of Felix's floating IP manager, and the flows that a change of them makes stale.

``cali-fip-dnat`` leads an external address to a pod. ``cali-fip-snat`` is only for a pod that connects to its own
external address. Like Felix, this code compares addresses as text: ``10.0.0.10`` is lower than ``10.0.0.9``.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from ...netfilter.kernel.conntrack import FlowSelector, moved_floating_ip
from ...netfilter.model import IPV4, DesiredState, Tables
from ...netfilter.nftables.model import NftChain, NftTable
from ...netfilter.rules.addresses import BITS
from ...own_table.floating_ip import FloatingIP
from .. import names, shared_chains
from ..desired import ManagerRules, RuleChain
from ..options import FloatingIPOptions
from ..rule import DESTINATION, SOURCE, Address, Dnat, Rule, Snat, jump

_OWNED_CHAINS = frozenset((names.FIP_DNAT, names.FIP_SNAT))

# These read the rules of both dataplanes.
_external = re.compile(r"(?:-d|daddr) ([0-9a-fA-F.:]+)(?:/\d+)? ").search
_internal = re.compile(r" (?:--to-destination|dnat to) ([0-9a-fA-F.:]+)(?: |$)").search


def desired_rules(floating_ips: Iterable[FloatingIP], options: FloatingIPOptions,
                  family: str) -> tuple[ManagerRules, list[str]]:
    """Return the desired state of one family, and warnings. ``floating_ips``: those of this node."""
    of_family = [one for one in floating_ips if one.internal.family == family]
    enabled = [one for one in of_family if options.enabled or one.openstack]
    warnings = []
    if len(enabled) < len(of_family):
        skipped = sorted({one.endpoint for one in of_family if not one.openstack})
        warnings.append(f"enabled: False ignores {len(of_family) - len(enabled)} floating IPs of {family} "
                        f"({', '.join(skipped[:3])}{', …' * (len(skipped) > 3)}). To use them, set floatingIPs: "
                        "Enabled in the FelixConfiguration, or set enabled: true")
    # The collection's own table has the rules of those with ports.
    enabled = [floating for floating in enabled if floating.keys.ports is None]
    dnat, snat = aggregate(enabled)
    warnings += conflict_warnings(enabled)
    if snat and not options.random_fully:
        warnings.append(f"{family}: the installed iptables does not support --random-fully; translating without it")
    to_dnat, to_snat = jump(names.FIP_DNAT), jump(names.FIP_SNAT)
    if options.bpf:  # the eBPF dataplane translates the destination itself
        chains, shared = [_snat_chain(snat, options, family)], _shared(to_snat=to_snat)
    else:
        chains = [_dnat_chain(dnat, family), _snat_chain(snat, options, family)]
        shared = _shared(to_dnat, to_snat, _metadata_rule(options) if family == IPV4 else None)
    return ManagerRules(family, "nat", _OWNED_CHAINS, chains, shared), warnings


def absent_rules(family: str) -> ManagerRules:
    """Return the absent state of one family."""
    return ManagerRules(family, "nat", _OWNED_CHAINS, shared=_shared())


def aggregate(floating_ips: Iterable[FloatingIP]) -> tuple[dict[str, str], dict[str, str]]:
    """Return the internal address of each external one, and the external address of each internal one, both sorted.

    If there are several, the lowest text counts. An internal address that gets no external one is left out.
    """
    dnat: dict[str, str] = {}
    for one in floating_ips:
        external, internal = one.external.text, one.internal.text
        dnat[external] = min(internal, dnat.get(external, internal))
    snat: dict[str, str] = {}
    for external, internal in dnat.items():
        snat[internal] = min(external, snat.get(internal, external))
    return dict(sorted(dnat.items())), dict(sorted(snat.items()))


def stale_flows(current: Tables, desired: DesiredState) -> list[FlowSelector]:
    """Return selectors of the flows to external addresses that are removed or lead to another pod.

    A UDP flow that began while its address was not translated stays so as long as packets arrive. That also happens
    while only a jump is missing, so each change selects these flows for all external addresses.
    """
    before = current["nat"].chains.get(names.FIP_DNAT, ()) if "nat" in current else ()
    after = desired.tables["nat"].chains.get(names.FIP_DNAT) if "nat" in desired.tables else None
    return stale_flows_between(before, after.rules if after else (), desired.family)


def stale_table_flows(family: str, before: NftTable, after: NftTable) -> list[FlowSelector]:
    """Return the same selectors for the table ``calico`` before and after a change."""
    old, new = (table.chains.get(names.nft_chain("nat", names.FIP_DNAT), NftChain()) for table in (before, after))
    return stale_flows_between(old.rules, new.rules, family)


def stale_flows_between(before: Iterable[str], after: Iterable[str], family: str) -> list[FlowSelector]:
    """Return the same selectors for the rules of ``cali-fip-dnat`` before and after a change."""
    old, new = mappings_in(before), mappings_in(after)
    selectors = [moved_floating_ip(family, external, internal, new.get(external))
                 for external, internal in sorted(old.items()) if new.get(external) != internal]
    return selectors + [
        FlowSelector(family, frozenset({external}), 0, frozenset({(internal, 0)}), f"floating IP {external}",
                     "flows that began before its rules are not translated", untranslated=True)
        for external, internal in sorted(new.items()) if old.get(external, internal) == internal]


def keeping_flows(selectors: Iterable[FlowSelector], floating_ips: Iterable[FloatingIP]) -> list[FlowSelector]:
    """Return selectors that spare the flows of floating IPs whose rule only moves to or from the collection's table."""
    pods = aggregate(floating_ips)[0]
    return [selector._replace(keep=frozenset((pods[address], 0) for address in selector.addresses if address in pods))
            for selector in selectors]


def mappings_in(rules: Iterable[str]) -> dict[str, str]:
    """Return the internal address of each external one, from the rules of ``cali-fip-dnat``."""
    mappings: dict[str, str] = {}
    for rule in rules:
        external, internal = _external(rule), _internal(rule)
        if external and internal:
            mappings.setdefault(external.group(1), internal.group(1))
    return mappings


def conflict_warnings(floating_ips: Sequence[FloatingIP]) -> list[str]:
    """Return a warning for each address that is mapped to several others, with the one that is used."""
    dnat, snat = aggregate(floating_ips)
    pods: dict[str, dict[str, str]] = {}
    for one in floating_ips:
        pods.setdefault(one.external.text, {})[one.internal.text] = one.endpoint
    externals: dict[str, list[str]] = {}
    for external, internal in dnat.items():
        externals.setdefault(internal, []).append(external)
    warnings = []
    for external, internal in dnat.items():
        if len(pods[external]) > 1:
            listed = ", ".join(f"{address} ({pod})" for address, pod in sorted(pods[external].items()))
            warnings.append(f"floating IP {external} is mapped to {listed}: it leads to {internal}, the lowest text")
    for internal, external in snat.items():
        if len(externals[internal]) > 1:
            warnings.append(f"{internal} has the floating IPs {', '.join(externals[internal])}: connections to itself "
                            f"come from {external}, the lowest text")
    return warnings


def _dnat_chain(dnat: dict[str, str], family: str) -> RuleChain:
    return RuleChain(names.FIP_DNAT, [Rule((_address(DESTINATION, external, family),), Dnat(internal))
                                      for external, internal in dnat.items()])


def _snat_chain(snat: dict[str, str], options: FloatingIPOptions, family: str) -> RuleChain:
    random_fully = options.random_snat
    return RuleChain(names.FIP_SNAT, [
        Rule((_address(DESTINATION, internal, family), _address(SOURCE, internal, family)),
             Snat(external, None, random_fully)) for internal, external in snat.items()])


def _address(side: str, address: str, family: str) -> Address:
    return Address(side, address, f"{address}/{BITS[family]}")


def _shared(to_dnat: Rule | None = None, to_snat: Rule | None = None,
            metadata: Rule | None = None) -> dict[str, dict[int, Rule | None]]:
    return {names.PREROUTING: {shared_chains.PREROUTING_FIP: to_dnat, shared_chains.PREROUTING_METADATA: metadata},
            names.OUTPUT: {shared_chains.OUTPUT_FIP: to_dnat},
            names.POSTROUTING: {shared_chains.POSTROUTING_FIP: to_snat}}


def _metadata_rule(options: FloatingIPOptions) -> Rule | None:
    """Return the rule that leads to OpenStack's metadata server, None without the option."""
    return Rule(shared_chains.TO_METADATA_SERVER, Dnat(options.metadata_target())) if options.metadata_address else None
