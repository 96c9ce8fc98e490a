# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The part of a plan that repairs the sets of nftables which crash older versions of nft.

A set does not tell who has created it. One that may belong to kube-proxy or Felix stays: their own nft can read it.
A repair affects no packet. So it is not part of a plan's hash.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from ..netfilter.diff_entry import DiffEntry, Section
from ..netfilter.errors import NetfilterError
from ..netfilter.kernel import nf_tables as nf
from ..netfilter.kernel.netlink import text_of
from ..netfilter.kernel.nft import Nft
from ..netfilter.kernel.nft_messages import is_anonymous
from ..netfilter.nftables.model import NFT_FAMILIES
from ..netfilter.nftables.plan import TablePlan
from ..node_state.from_kernel import KernelState
from .context import RunContext
from .owner import ProgramSearch, owner_of

#: Stands for all anonymous maps of a table. The kernel chooses their names.
_IN_RULES = "maps in rules"
_MOST_NAMES = 20
_CRASH = "nft 1.0.6 in older images of kube-proxy and Calico"


class SetOrigin(NamedTuple):
    """What a node shows about who has created the sets of a table."""

    #: The program whose table it is, such as ``kube-proxy``.
    program: str
    find_processes: ProgramSearch
    #: The collection has written the table.
    is_ours: bool


class SetRepair:
    """The sets that a run creates again, with the same elements and rules. False if there are none."""

    def __init__(self, table: str, plans: Mapping[str, TablePlan], owned: Mapping[str, Callable[[str], bool]] | None,
                 origin: Callable[[str], SetOrigin] | None, context: RunContext) -> None:
        """``plans``: by family. ``owned``: for each family, whether a set is the module's; None if the whole table is.

        ``origin``: None if nothing is repaired. Raises ``NetfilterError``.
        """
        self._table, self._is_whole_table, self._context = table, owned is None, context
        self._names: dict[str, list[str]] = {}
        self.has_failed = False
        # Saved files, archives and the assumed state of a preview do not have the form of their sets.
        node = context.node
        if origin is None or not isinstance(node, KernelState) or context.options.state != "present":
            return
        for family, plan in plans.items():
            if names := _remaining(node, family, table, plan, owned[family] if owned else None):
                may_repair, advice = _decision(origin(family), context.options.takeover, context.with_repairs)
                if advice:
                    context.warnings.append(f"{family} {table}: nft 1.1.2 or later has written sets that crash "
                                            f"{_CRASH}: {_some(names)}. {advice}")
                if may_repair:
                    self._names[family] = names
        _warn_of_obstacle(plans, context)

    def __bool__(self) -> bool:
        return bool(self._names)

    def changes(self) -> Iterator[tuple[str, bool, bool]]:
        """Yield the sets for ``summarize_kinds``."""
        return ((name, True, True) for names in self._names.values() for name in names)

    def diff(self) -> list[DiffEntry]:
        """Return the repair as a diff."""
        return [DiffEntry(f"{family} {self._table} sets",
                          [Section(name, ["stored in a form that crashes nft 1.0.6"],
                                   ["stored in a form that nft 1.0.6 reads"], remark="the elements stay")
                           for name in names[:_MOST_NAMES]], names,
                          f"{len(names) - _MOST_NAMES} more sets are not shown" if len(names) > _MOST_NAMES else "")
                for family, names in self._names.items()]

    def apply(self, nft: Nft) -> None:
        """Repair the sets. A failure is only a warning: the node has its desired rules, and keeps them."""
        for family, names in self._names.items():
            try:
                nft.renew_sets(NFT_FAMILIES[family], self._table, None if self._is_whole_table else names)
            except NetfilterError as error:
                self.has_failed = True
                self._context.warnings.append(f"{family} {self._table}: sets still crash {_CRASH}, because their "
                                              f"repair has failed: {error}. The next run tries again")


def _remaining(node: KernelState, family: str, table: str, plan: TablePlan,
               is_owned: Callable[[str], bool] | None) -> list[str]:
    """Return the unportable sets that a plan neither deletes nor creates again."""
    if plan.before is None or plan.after is None:
        return []
    if is_owned is not None and not any(map(is_owned, plan.after.sets)):
        return []
    sets = node.unportable_sets(family, table)
    replaced = {change.name for change in plan.sets if change.is_replaced}
    named = {text_of(fields[nf.SET_NAME]) for fields in sets if not is_anonymous(fields)}
    names = sorted(filter(is_owned, named.intersection(plan.after.sets) - replaced))
    return [_IN_RULES, *names] if is_owned is None and len(sets) > len(named) else names


def _decision(origin: SetOrigin, takeover: bool, with_repairs: bool) -> tuple[bool, str]:
    """Return whether the sets are repaired, and what to tell the user; empty if nothing is known to be wrong."""
    owner = owner_of(origin.find_processes, takeover)
    if not origin.is_ours and (owner.programs or not with_repairs):
        return False, ""
    if owner.is_program:
        return False, f"If {origin.program} writes no rules, run this task with takeover: true to repair them"
    if not origin.is_ours and not takeover:
        return False, f"Unless {origin.program} has created them, set takeover: true to repair them before it starts"
    if not with_repairs:
        return False, f"The next run repairs them. Do that before {origin.program} starts"
    return True, ""


def _warn_of_obstacle(plans: Mapping[str, TablePlan], context: RunContext) -> None:
    """In check mode, say whether the new sets of a plan have no portable form on this node."""
    if context.options.check_mode and context.with_repairs and any(map(_writes_sets, plans.values())):
        # Check mode also works on a node without nft.
        with suppress(NetfilterError):
            if obstacle := Nft().obstacle():
                context.warnings.append(f"A real run would fail before it writes: {obstacle}")


def _writes_sets(plan: TablePlan) -> bool:
    return any(change.after for change in plan.sets) or any(
        "{" in rule for change in plan.chains if change.after for rule in change.after.rules)


def _some(names: Sequence[str]) -> str:
    return ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")
