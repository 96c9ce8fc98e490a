# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a node gets the sysctl ``route_localnet``.

Node ports on 127.0.0.1 need it. But it lets other hosts reach the node's loopback addresses, and only the service rules
with such node ports drop these packets.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import Enum
from typing import Any

from ..kube_proxy.iptables.read_options import accepts_localhost
from ..netfilter.errors import BackendError
from ..netfilter.kernel.backend import find_tools
from ..netfilter.kernel.iptables import LEGACY, NFT
from ..netfilter.kernel.native_rules import has_chain
from ..netfilter.kernel.nft import nft_tables
from ..netfilter.kernel.table_names import legacy_tables
from ..netfilter.model import IPV4

#: When the module runs: without a task that writes rules, or before or after one.
ALONE, BEFORE_RULES, AFTER_RULES = "alone", "before_rules", "after_rules"

_SERVICES = "KUBE-SERVICES"
_LOCK_TIMEOUT = 10


class ServiceRules(Enum):
    """What the service rules of a node say about node ports on loopback addresses."""

    MISSING = "missing"
    WITH_LOCALHOST = "with_localhost"
    WITHOUT_LOCALHOST = "without_localhost"


def needs_route_localnet(rules: ServiceRules, stage: str) -> bool:
    """Return whether to set the sysctl on a node whose variables allow it."""
    if rules is ServiceRules.MISSING:
        # No later task looks at the rules, so the variables decide.
        return stage == ALONE
    return rules is ServiceRules.WITH_LOCALHOST


def classify(chains: Sequence[Iterable[str]], has_nftables_mode: bool) -> ServiceRules:
    """Return the kind of service rules. ``chains``: the rules of KUBE-SERVICES in each backend that has it."""
    if any(accepts_localhost(rule) for chain in chains for rule in chain):
        return ServiceRules.WITH_LOCALHOST
    if chains or has_nftables_mode:
        return ServiceRules.WITHOUT_LOCALHOST
    return ServiceRules.MISSING


def planned_service_rules(plans: Iterable[Any]) -> ServiceRules:
    """Return the kind of service rules that a node has after the ``DataplanePlan`` objects of kube-proxy's module."""
    return classify([after for plan in plans for _before, after in plan.rules_in(_SERVICES)], False)


def read_service_rules() -> ServiceRules:
    """Return the kind of service rules that this node has. Raises ``NetfilterError``."""
    tables = nft_tables()
    backends = []
    if "ip nat" in tables and has_chain(IPV4, "nat", _SERVICES):
        backends.append(NFT)
    # Asking the legacy backend for a table would create that table.
    if "nat" in legacy_tables(IPV4):
        backends.append(LEGACY)
    tools = find_tools(IPV4, _LOCK_TIMEOUT).by_backend if backends else {}
    if NFT in backends and NFT not in tools:
        raise BackendError("the node has service rules of iptables-nft, but not that command", missing=True)
    chains = [tools[backend].rules_of("nat", _SERVICES) for backend in backends if backend in tools]
    return classify([chain for chain in chains if chain is not None], "ip kube-proxy" in tables)
