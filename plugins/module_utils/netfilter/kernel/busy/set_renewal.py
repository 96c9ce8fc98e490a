# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Create the sets of a table again that crash older versions of nft (``set_forms.py``).

The kernel cannot change the user data of a set, and deletes no set that a rule uses. So a set and its rules are deleted
and created again in one transaction, from what the kernel has sent. No rule is decoded. Positions and counters of
rules, and the clients of session affinity, stay as they were read.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import replace

from ...errors import BusyError, NetfilterError
from .. import nf_tables as nf
from ..nft_messages import sets_of
from ..repetition import attempts, gave_up
from ..set_forms import is_portable
from .private_copy import commit, read_node
from .raw_table import RawChain, RawTable
from .scope import Scope
from .tool_input import TableInput
from .transaction import Transaction

#: Chains in one transaction. For each anonymous set, the kernel searches the whole transaction.
_CHAINS = 500
#: No set or rule has this handle, so a transaction takes one with it for a new one.
_NEW_HANDLE = b""


def renew_sets(family: str, table: str, names: Collection[str] | None, on_commit: Callable[[], None]) -> None:
    """Give sets their portable form. Raises ``NetfilterError``. Each transaction leaves the same rules and elements.

    ``names``: the sets to look at; None for all, also the anonymous ones. ``on_commit``: called for each transaction.
    """
    for _attempt in attempts():
        with read_node([Scope(family, table)], "") as (originals, _stand_ins):
            try:
                for old, new in _parts(originals[0].reader.table, names):
                    handles = {rule[nf.RULE_HANDLE]: rule[nf.RULE_HANDLE] for rule in old.rules()}
                    steps = Transaction(family, table, handles).steps(old, new)
                    # Any change in these chains and sets since they were read prevents the transaction.
                    asked = TableInput(family, table, deleted_chains=set(old.chains), objects=set(old.sets))
                    commit([message for step in steps for message in step], [asked], originals, ["the repair"])
                    on_commit()
                return
            except BusyError:
                continue
    raise NetfilterError(gave_up(f"table {family} {table}"))


def _parts(table: RawTable, names: Collection[str] | None) -> Iterator[tuple[RawTable, RawTable]]:
    """Yield the sets and chains of each transaction, before and after it."""
    named = {name: raw_set for name, raw_set in table.sets.items()
             if (names is None or name in names) and not is_portable(raw_set.fields)}
    anonymous = {name for chain in table.chains.values() for name, raw_set in chain.sets.items()
                 if names is None and not is_portable(raw_set.fields)}
    renewed = named.keys() | anonymous

    def part(chains: Collection[str], sets: Collection[str]) -> tuple[RawTable, RawTable]:
        return (RawTable(table.fields, {name: table.chains[name] for name in chains},
                         {name: named[name] for name in sets}),
                RawTable(table.fields, {name: _with_new_rules(table.chains[name], renewed) for name in chains},
                         {name: replace(named[name], fields={**named[name].fields, nf.SET_HANDLE: _NEW_HANDLE})
                          for name in sets}))

    users = _users(table, named)
    if named:
        yield part(users, named)
    others = sorted(_users(table, anonymous) - users)
    for start in range(0, len(others), _CHAINS):
        yield part(others[start:start + _CHAINS], ())


def _users(table: RawTable, sets: Collection[str]) -> set[str]:
    """Return the chains with a rule that uses one of the sets."""
    return {name for name, chain in table.chains.items()
            if any(used in sets for rule in chain.rules for used in sets_of(rule))}


def _with_new_rules(chain: RawChain, sets: Collection[str]) -> RawChain:
    return replace(chain, rules=[{**rule, nf.RULE_HANDLE: _NEW_HANDLE} if any(used in sets for used in sets_of(rule))
                                 else rule for rule in chain.rules])
