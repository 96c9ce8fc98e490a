# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether Felix has IPv6 switched off, if no source of its configuration says so.

Calico's manifest switches it off in Felix's environment, which no object and no saved file shows, and which is gone
when the process ends. But Felix writes its own chains in each family that it manages, also without pools and pods.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ...netfilter.errors import BackendError
from ...netfilter.model import IPV4, IPV6
from ...netfilter.nftables.model import NFT_FAMILIES
from ...netfilter.rules.addresses import family_of
from ...reconcile.context import RunContext
from ...reconcile.definition import EarlierRuns
from ...reconcile.origin import Origin
from .. import names
from ..desired import ManagerRules
from ..module import replaces_other_dataplane
from ..options import CalicoOptions
from .sources import Setting

#: The key in ``Configuration.kept``. A reboot removes Felix's chains.
KEPT_IPV6_OFF = "ipv6_off"
WITHOUT_IPV6 = Setting([IPV4], "no chain and no pool in IPv6")


def families_by_evidence(options: CalicoOptions, context: RunContext, earlier: EarlierRuns, objects: Sequence[Any],
                         absent: ManagerRules) -> Setting | None:
    """Return IPv4 if Felix has IPv6 switched off and nothing needs rules in it, otherwise None.

    ``absent``: the module's absent state in IPv6. Rules that the module already has there are kept up to date.
    """
    if has_ipv6_pool(objects) or _has_ipv6_address([getattr(options, name) for name in _inline_inputs(options)]):
        return None
    if _are_of_felix(_chains(options, context, IPV4)):
        setting = WITHOUT_IPV6
    elif earlier.params.get(KEPT_IPV6_OFF):
        setting = Setting([IPV4], Origin.LAST_APPLIED)
    else:
        return None
    chains = _chains(options, context, IPV6)
    # A module creates cali-FORWARD only for its jump to cali-cidr-block.
    has_felix = _are_of_felix(chains) or (names.FORWARD in chains and names.CIDR_BLOCK not in chains)
    if has_felix or not chains.isdisjoint(absent.owned_chains) or _has_sets(options, context, absent):
        return None
    # A table without any chain has lost its content. With IPv6 switched off, Felix creates none.
    return None if options.nftables and not chains and _has_table(context, IPV6) else setting


def has_ipv6_pool(objects: Sequence[Any]) -> bool:
    """Return whether the objects of a cluster have an IPPool in IPv6."""
    specs = (item.get("spec") for item in objects if isinstance(item, dict) and item.get("kind") == "IPPool")
    return any(isinstance(spec, dict) and ":" in str(spec.get("cidr")) for spec in specs)


def _are_of_felix(chains: set[str]) -> bool:
    return any(name.startswith(names.FELIX_CHAINS) for name in chains)


def _inline_inputs(options: CalicoOptions) -> list[str]:
    return [name for name in (*options.INPUTS, "addresses") if name != "cluster" and name in options.table()]


def _has_ipv6_address(value: object) -> bool:
    """Return whether a text anywhere in a value is an address or network of IPv6."""
    if isinstance(value, str):
        return ":" in value and family_of(value.strip().partition("/")[0]) == IPV6
    if isinstance(value, Mapping):
        return any(map(_has_ipv6_address, value.values()))
    return isinstance(value, (list, tuple)) and any(map(_has_ipv6_address, value))


def _chains(options: CalicoOptions, context: RunContext, family: str) -> set[str]:
    """Return Calico's chains in the dataplanes that the run manages, by their names in iptables."""
    is_both = replaces_other_dataplane(options, context.node)
    chains: set[str] = set()
    if options.nftables or is_both:
        chains.update(name.partition("-")[2] for name in _names_in_table(context, family))
    if not options.nftables or is_both:
        with suppress(BackendError):
            chains.update(_iptables_chains(context, family))
    return chains


def _iptables_chains(context: RunContext, family: str) -> Iterator[str]:
    """Yield the names and beginnings of names that matter here, if the node has such a chain."""
    known = (*names.FELIX_CHAINS, names.FORWARD, names.CIDR_BLOCK, names.FORWARD_CHECK, names.SET_ENDPOINT_MARK,
             names.FIP_DNAT, names.FIP_SNAT, names.NAT_OUTGOING)
    if family in context.families():
        # This does not parse the rules, most of which belong to kube-proxy.
        for dump in context.node.dumps(family, context.options.backend).values():
            yield from (name for name in known if dump.has_chain((name,)))


def _has_table(context: RunContext, family: str) -> bool:
    return f"{NFT_FAMILIES[family]} {names.TABLE}" in context.node.all_tables()


def _names_in_table(context: RunContext, family: str) -> set[str]:
    return set(context.node.names_in_table(family, names.TABLE)) if _has_table(context, family) else set()


def _has_sets(options: CalicoOptions, context: RunContext, absent: ManagerRules) -> bool:
    if options.nftables:
        return not absent.owned_sets.isdisjoint(_names_in_table(context, IPV6))
    with suppress(BackendError):
        return bool(context.node.sets(sorted(absent.owned_sets), needed=False))
    return False
