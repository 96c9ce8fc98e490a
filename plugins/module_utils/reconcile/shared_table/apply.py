# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Write, verify and restore a module's part of a shared table, in all address families at once.

Sets and chains change in one transaction. Only a dormant table needs a second one, because the kernel does not wake a
table while its base chains change. A base chain with a wrong hook and a set with a wrong type are replaced. If that
would remove or break a foreign rule, the run fails before it writes.

Shared chains are edited by handle, so foreign rules keep their counters and are never written from their listed text. A
new table uses the same handles again, and deleting a chain also deletes its rules. So a run reads the handles before
and after it plans, and plans again if they differ. ``nft`` cannot make that check a part of its transaction, so the
moment in which it runs is not covered. This is one reason not to write while Felix runs.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from ...netfilter.errors import BusyError, NetfilterError, ToolError
from ...netfilter.kernel.fingerprint import current_generation
from ...netfilter.kernel.nft import Nft, TableHandles, read_handles
from ...netfilter.kernel.repetition import attempts, gave_up
from ...netfilter.nftables.listing import parse_table
from ...netfilter.nftables.model import NFT_FAMILIES
from ...netfilter.nftables.owned_part import part_to_restore
from ...netfilter.nftables.part import DesiredPart
from ...netfilter.nftables.part_plan import PartPlan, plan_part
from ...netfilter.nftables.part_script import flag_script, part_script

#: By address family.
Plans = Mapping[str, PartPlan]
_Handles = Mapping[str, "TableHandles | None"]


class SharedTableTool:
    """The tables with one name. All methods raise ``NetfilterError``."""

    def __init__(self, name: str, generation: int | None = None) -> None:
        """``generation``: that of nftables from before the caller read the tables."""
        self.name, self.nft = name, Nft()
        #: The generation when the tables were read, without the transactions of this object.
        self._base = generation

    def label(self, family: str) -> str:
        """Return address family and table: ``ipv4 calico``."""
        return f"{family} {self.name}"

    def plan(self, parts: Mapping[str, DesiredPart]) -> dict[str, PartPlan]:
        """Read the tables, and return what gives them the desired parts."""
        self._base = self._generation()
        texts = {family: self.nft.list_table(NFT_FAMILIES[family], self.name) for family in parts}
        return {family: plan_part(None if text is None else parse_table(text), parts[family], self.label(family))
                for family, text in texts.items()}

    def is_untouched(self) -> bool:
        """Return whether only this object has changed nftables since the tables were read."""
        return self._base is not None and self._generation() == self._base

    def _generation(self) -> int | None:
        generation = current_generation()
        return None if generation is None else generation - self.nft.transactions

    def write(self, plans: Plans, before_write: Callable[[Plans], None] = lambda _plans: None,
              warn: Callable[[str], None] | None = None) -> Plans:
        """Carry out the plans in one transaction, and return them.

        If another program has changed nftables since they were made, they are made again. ``before_write`` gets the
        plans that are about to be written. It raises an exception to prevent that. ``warn``: see ``Nft.run``.
        """
        parts = {family: plan.part for family, plan in plans.items()}
        failed_scripts: list[str] = []
        for _attempt in attempts():
            handles = self._handles(parts)
            if not (self.is_untouched() and _fit(plans, handles)):
                plans = self.plan(parts)
            if not _fit(plans, handles):
                continue
            scripts = self._scripts(plans, handles)
            # A handle must still mean the rule that was read, and a chain or table to delete must have nothing new.
            if _essence(plans, self._handles(parts)) != _essence(plans, handles):
                continue
            before_write(plans)
            try:
                for text in scripts:
                    self.nft.run(text, warn)
            except BusyError:
                continue
            except ToolError:
                if self.is_untouched() or scripts == failed_scripts:
                    raise
                failed_scripts = scripts
            else:
                return plans
        raise NetfilterError(gave_up(f"table {self.name}"))

    def _handles(self, parts: Mapping[str, DesiredPart]) -> _Handles:
        return {family: read_handles(NFT_FAMILIES[family], self.name, part.common_chains)
                for family, part in parts.items()}

    def _scripts(self, plans: Plans, handles: _Handles) -> list[str]:
        """The kernel refuses to change both the flag dormant and base chains. So that flag has its own transaction."""
        off, on = ("".join(flag_script(plan, NFT_FAMILIES[family], self.name, dormant)
                           for family, plan in plans.items()) for dormant in (True, False))
        rules = {family: table.rules if table else {} for family, table in handles.items()}
        return [off, "".join(part_script(plan, NFT_FAMILIES[family], self.name, rules[family])
                             for family, plan in plans.items()), on]

    def verify(self, plans: Plans) -> list[str]:
        """Read the changed tables again, and raise an error if they lack the desired state.

        Only a warning, which is returned: another program has inserted rules that displace ours.
        """
        warnings = []
        for family, plan in self.plan({family: plan.part for family, plan in plans.items() if plan}).items():
            moved = [edit.name for edit in plan.edits if sorted(edit.before) == sorted(edit.after)]
            warnings += [f"{self.label(family)}: another program has inserted rules that displace ours in chain {name}."
                         " The next run moves ours back" for name in moved]
            names = [name for name in plan.names if name not in moved]
            if names or plan.changes.changes_flags:
                raise NetfilterError(f"{self.label(family)}: after writing, {len(names)} chains or sets differ from "
                                     f"the plan: {', '.join(names[:5]) or 'the flag dormant'}. Another program may be "
                                     "changing them")
        return warnings

    def restore(self, parts: Mapping[str, DesiredPart], notes: list[str]) -> list[str]:
        """Read, write and verify the results of ``part_to_restore``. Return the labels of the tables that differed.

        ``notes`` receives a sentence about each chain and set that stays because foreign rules refer to it by now.
        """
        plans = self.plan(parts)
        if any(plans.values()):
            self.write(plans, warn=notes.append)
            self.verify(plans)
        notes += [warning for plan in plans.values() for warning in plan.warnings]
        return [self.label(family) for family, plan in plans.items() if plan]

    def undo(self, plans: Plans, notes: list[str]) -> list[str]:
        """Restore the chains and sets that the plans change, as far as they were written."""
        return self.restore({family: _part_before(plan) for family, plan in plans.items() if plan}, notes)


def _part_before(plan: PartPlan) -> DesiredPart:
    part, changed = plan.part, frozenset(plan.names)
    chains = frozenset(chain.name for chain in plan.changes.chains).difference(part.common_chains)
    shared = tuple(shared for shared in part.shared_chains
                   if not changed.isdisjoint((shared.name, *(jump.parent for jump in shared.jumps))))
    return part_to_restore(plan.before, DesiredPart(
        owned_chains=chains, owned_sets=frozenset(change.name for change in plan.changes.sets), shared_chains=shared))


def _fit(plans: Plans, handles: _Handles) -> bool:
    """Return whether the kernel has the tables of the plans, and a handle for each rule of the chains that change."""
    for family, plan in plans.items():
        table = handles[family]
        if (table is None) != (plan.changes.before is None):
            return False
        if table and any(len(rules) != len(plan.before.chains[name].rules if name in plan.before.chains else ())
                         for name, rules in table.rules.items() if name in plan.names):
            return False
    return True


def _essence(plans: Plans, handles: _Handles) -> list[TableHandles | None]:
    """Return the handles without those that the plans do not depend on, which a busy Felix changes all the time."""
    return [table and table._replace(objects=table.objects if plans[family].changes.after is None else 0,
                                     rules={name: table.rules.get(name, ()) for name in plans[family].names})
            for family, table in handles.items() if plans[family]]
