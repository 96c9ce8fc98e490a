# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The desired state of one manager in one address family, for any dataplane."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from ..cluster.calico_fields import as_member
from ..netfilter.rules.addresses import Network
from . import names
from .rule import Rule


class RuleChain(NamedTuple):
    """A chain of one manager."""

    name: str
    rules: Sequence[Rule]
    #: Felix adds rules to it, so these rules are only for a node that lacks the chain.
    exists_only: bool = False
    #: Felix may write the same rule twice in a row. Then the rule is here twice, too.
    has_duplicates: bool = False


class AddressSet(NamedTuple):
    """A set of addresses, or of networks, which may overlap."""

    name: str
    #: A single address has no prefix length.
    members: frozenset[str]
    has_networks: bool
    #: Only ipsets have a size.
    max_size: int


class ManagerRules(NamedTuple):
    """The chains and sets of a manager."""

    family: str
    #: ``nat`` or ``filter``.
    table: str
    #: The names of the manager's chains in all Calico versions.
    owned_chains: frozenset[str]
    chains: Sequence[RuleChain] = ()
    #: For each shared chain, the manager's ranks in it, each with the rule that should exist, or None for no rule.
    shared: Mapping[str, Mapping[int, Rule | None]] = {}
    sets: Sequence[AddressSet] = ()
    #: The names of the manager's sets in all Calico versions.
    owned_sets: frozenset[str] = frozenset()


def net_set(family: str, set_id: str, networks: Iterable[Network], max_size: int) -> AddressSet:
    """Return the set of the networks of one family."""
    members = frozenset(as_member(network) for network in networks if network.family == family)
    return AddressSet(names.set_name(family, set_id), members, True, max_size)
