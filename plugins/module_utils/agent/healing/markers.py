# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Markers: a few rules, chains and sets that are missing after somebody flushed tables or sets.

Each run stores its markers with the last-applied configuration. The healer checks them every 30 seconds. Reading all
rules of a large node that often would be too slow. Calico's chains are small, so each of their rules is checked.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from ...announcements.noted_addresses import ANNOUNCED
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.backend import iptables_of_backend
from ...netfilter.kernel.ipset import Ipset
from ...netfilter.kernel.iptables import Iptables
from ...netfilter.kernel.netlink import is_dormant
from ...netfilter.kernel.nft import Nft, has_elements, has_rules
from ...netfilter.kernel.programs import FELIX_PROGRAMS, running_programs
from ...netfilter.nftables.own_table import TABLE
from ...reconcile.iptables.markers import CONTENTS, HAS_CONTENT, HAS_RULE, HAS_RULES, NFTABLES, digest_of
from ...runtime_files import is_running
from ...state_dir import FOLLOW
from ...stored.format import StateError

if TYPE_CHECKING:
    from ..last_applied import Configuration

#: A runtime file that exists while rules are restored. If that is interrupted, the markers may exist without the rest.
UNFINISHED_RESTORE = "unfinished-restore"

_LOCK_TIMEOUT = 10


def own_table_faults(configuration: Configuration) -> list[str]:
    """Return why a module must run again for its part in the collection's own table. No other module needs to."""
    markers = configuration.markers or {}
    try:
        missing = list(_missing_in_nftables(markers, of_own_table=True))
        if markers.get(ANNOUNCED):
            from ...announcements.plan import missing_announcements

            missing += missing_announcements(markers[ANNOUNCED])
    except (NetfilterError, KeyError, ValueError, TypeError) as error:
        # The run reports a fault of the node, and replaces damaged markers.
        return [f"cannot be checked: {error}"]
    return [f"missing: {text}" for text in missing]


class MarkerCheck:
    """Checks the markers of all modules, and reads each chain only once."""

    def __init__(self) -> None:
        self._tools: dict[tuple[str, str], Iptables] = {}
        self._chains: dict[tuple[str, str, str, str], list[str] | None] = {}
        self._ipset = Ipset()

    def missing(self, markers: Mapping[str, Any], path: str) -> list[str]:
        """Return a description of all that is missing outside the collection's own table. Raises ``NetfilterError``.

        ``path``: the file with the markers, for the message if it is damaged.
        """
        try:
            rules = [tuple(map(str, marker)) for marker in markers["rules"]]
            sets = dict(markers["sets"])
            # The follower compares all rules with newer objects.
            contents = [] if is_running(FOLLOW) else [tuple(map(str, marker)) for marker in markers.get(CONTENTS, ())]
            whole = {marker[:4] for marker in contents}
            missing = [text for family, backend, table, chain, kind, rule in rules
                       for text in self._missing_rule((family, backend, table, chain), kind, rule, whole)]
            missing += _missing_in_nftables(markers, of_own_table=False)
            missing = missing or self._changed_chains(contents)
        except (KeyError, ValueError, TypeError):
            raise StateError(f"{path} is damaged: its markers are not valid") from None
        return [*missing, *self._missing_sets(sets)]

    def rules_of(self, family: str, backend: str, table: str, chain: str) -> list[str] | None:
        """Return the rules of a chain; None if it does not exist. Raises ``NetfilterError``."""
        key = (family, backend, table, chain)
        if key not in self._chains:
            self._chains[key] = (_nftables_rules(family, table, chain) if backend == NFTABLES
                                 else self._tool(family, backend).rules_of(table, chain))
        return self._chains[key]

    def _changed_chains(self, contents: Iterable[Sequence[str]]) -> list[str]:
        changed = []
        for family, backend, table, chain, kind, value in contents:
            rules = self.rules_of(family, backend, table, chain) or []
            is_intact = digest_of(rules) == value if kind == HAS_CONTENT else value in rules
            if not is_intact:
                changed.append(f"the last-applied rules of chain {chain} in {family} {table}")
        # A Felix that has started since writes its own rules into these chains.
        return [] if changed and running_programs(FELIX_PROGRAMS) else changed

    def _missing_rule(self, key: tuple[str, str, str, str], kind: str, rule: str,
                      whole: Collection[Sequence[str]]) -> list[str]:
        """``whole``: the chains of which all rules are read anyway."""
        family, backend, table, chain = key
        place = f"chain {chain} in {family} {table}"
        if kind != HAS_RULE and key not in whole:
            first = self._tool(family, backend).first_rule(table, chain)
            if first is None:
                return [place]
            return [f"rules of {place}"] if kind == HAS_RULES and not first else []
        rules = self.rules_of(family, backend, table, chain)
        if rules is None:
            return [place]
        if kind != HAS_RULE:
            return [f"rules of {place}"] if kind == HAS_RULES and not rules else []
        return [] if rule in rules or _has_equal_rule(rule, rules, family) else [f"rule {rule} of {place}"]

    def _missing_sets(self, sets: Mapping[str, Any]) -> list[str]:
        current = self._ipset.read(sets, needed=False)
        missing = [f"set {name}" for name in sets if name not in current]
        # A member with nomatch takes addresses out of a set.
        return missing + [f"members of set {name}" for name, ipset in current.items()
                          if ipset.exceptions or (sets[name] and not ipset.members)]

    def _tool(self, family: str, backend: str) -> Iptables:
        if (family, backend) not in self._tools:
            self._tools[family, backend] = iptables_of_backend(family, backend, _LOCK_TIMEOUT)
        return self._tools[family, backend]


def _missing_in_nftables(markers: Mapping[str, Any], of_own_table: bool) -> Iterator[str]:
    chains, sets = ([(str(family), str(table), *rest) for family, table, *rest in markers.get(kind, ())
                     if (table == TABLE) == of_own_table] for kind in ("nftables", "nftables_sets"))
    for family, table, chain in chains:
        if not has_rules(family, table, str(chain)):
            yield f"rules of chain {chain} in nftables table {family} {table}"
    for family, table in sorted({marker[:2] for marker in chains}):
        # A table that cannot be read lacks its rules, which is reported above.
        with suppress(NetfilterError):
            if is_dormant(family, table):
                yield f"hooks of the dormant nftables table {family} {table}"
    for family, table, name, needs_elements in sets:
        is_filled = has_elements(family, table, str(name))
        if is_filled is None:
            yield f"set {name} in nftables table {family} {table}"
        elif needs_elements and not is_filled:
            yield f"elements of set {name} in nftables table {family} {table}"


def _nftables_rules(family: str, table: str, chain: str) -> list[str] | None:
    # A node with iptables needs none of this code.
    from ...netfilter.kernel.nft_chains import read_chains
    from ...netfilter.nftables.spelling import plain_rules

    content = read_chains(family, table, [chain], Nft().list_table).chains.get(chain)
    return None if content is None else plain_rules(content.rules)


def _has_equal_rule(rule: str, rules: Sequence[str], family: str) -> bool:
    # Rules are rarely spelled in another way, and this import takes longer than the rest of the check.
    from ...netfilter.rules.meaning import same_rule

    return any(same_rule(rule, one, family) for one in rules)
