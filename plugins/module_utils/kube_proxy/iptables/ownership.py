# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Which chains kube-proxy owns. Names decide this, so no state file is needed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Callable

from ...netfilter.model import Tables
from ...netfilter.rules.text import possible_targets
from . import chain_names

#: Chains that only a kubelet creates.
_KUBELET_CHAINS = ("KUBE-KUBELET-CANARY", "KUBE-IPTABLES-HINT")

_FIXED = {
    "mangle": frozenset((chain_names.CANARY,)),
    "filter": frozenset((chain_names.SERVICES, chain_names.EXTERNAL_SERVICES, chain_names.FORWARD,
                         chain_names.NODEPORTS, chain_names.PROXY_FIREWALL, chain_names.CANARY)),
    "nat": frozenset((chain_names.SERVICES, chain_names.NODEPORTS, chain_names.POSTROUTING, chain_names.MARK_MASQ,
                      chain_names.CANARY)),
}

TABLES = tuple(_FIXED)


def owns(table: str, firewall: bool, mark_drop: bool) -> Callable[[str], bool]:
    """Return a function that tells whether kube-proxy owns the chain of a name in this table.

    ``firewall`` and ``mark_drop``: kube-proxy owns KUBE-FIREWALL and KUBE-MARK-DROP, which a kubelet also uses.
    """
    fixed = _FIXED[table]
    if firewall and table == "filter":
        fixed |= {chain_names.FIREWALL}
    if table != "nat":
        return fixed.__contains__
    if mark_drop:
        fixed |= {chain_names.MARK_DROP}

    def owns_nat_chain(name: str) -> bool:
        return name.startswith(chain_names.SERVICE_PREFIXES) or name in fixed

    return owns_nat_chain


def has_kubelet_chains(tables: Tables) -> bool:
    """Return whether a kubelet manages chains in these tables, among them KUBE-FIREWALL and KUBE-MARK-DROP."""
    return any(chain in table.chains for table in tables.values() for chain in _KUBELET_CHAINS)


def atomic_groups(chains: Mapping[str, Sequence[str]]) -> dict[str, str]:
    """Return the atomic group of each chain of a service port: the hash in its name.

    The chain of an endpoint has another hash. It belongs to the group of the chains that jump to it.
    """
    groups = {name: chain_names.port_hash_of(name) for name in chains if chain_names.port_hash_of(name)}
    for name, group in list(groups.items()):
        for target in possible_targets("\n".join(chains[name])):
            if target in chains and target.startswith(chain_names.ENDPOINT_PREFIX):
                groups[target] = group
    return groups
