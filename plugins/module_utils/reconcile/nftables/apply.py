# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read, compare, write and restore one nftables table in one address family.

A large table is read only once, because that takes seconds. Afterwards, the kernel's count of transactions shows
whether another program has written. Linux up to 6.1 can refuse to delete a chain at once, so a chain that is left empty
is not reported.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator

from ...netfilter.errors import BusyError, NetfilterError, ToolError, ToolTimeoutError
from ...netfilter.kernel.fingerprint import current_generation
from ...netfilter.kernel.nft import Nft
from ...netfilter.kernel.repetition import attempts, gave_up
from ...netfilter.nftables.listing import parse_table
from ...netfilter.nftables.model import NFT_FAMILIES, NftTable
from ...netfilter.nftables.plan import TablePlan, plan_table
from ...netfilter.nftables.script import delete_chains, scripts
from ..failure import changed_since_check

#: nft needs seconds to read a table with more chains.
_LARGE = 1000
#: Seconds before each attempt to delete unused chains.
_DELETION_DELAYS = (0, 0.05, 0.3)


class TableTool:
    """One table. All methods raise ``NetfilterError``."""

    def __init__(self, nft: Nft, family: str, name: str, may_stay: Callable[[str], bool],
                 generation: int | None = None) -> None:
        """``may_stay``: returns whether a chain may exist without rules although it is not in the desired state.

        ``generation``: that of nftables when the caller read the table.
        """
        self.family, self.name = family, name
        self.nft, self._may_stay = nft, may_stay
        #: The generation when the table was read, without the transactions of this program.
        self._base = generation

    @property
    def label(self) -> str:
        """Return address family and table: ``ipv4 kube-proxy``."""
        return f"{self.family} {self.name}"

    def read(self) -> NftTable | None:
        """Return the table, None if it does not exist."""
        self._base = self._own_generation(current_generation())
        text = self.nft.list_table(NFT_FAMILIES[self.family], self.name)
        return None if text is None else parse_table(text)

    def plan(self, current: NftTable | None, desired: NftTable | None) -> TablePlan:
        """Return what changes the table from one state to another."""
        return plan_table(current, desired, self._may_stay)

    def write(self, plan: TablePlan, plan_check: str = "", warn: Callable[[str], None] | None = None) -> None:
        """Carry out a plan. One transaction makes it effective. If the table changes meanwhile, plan again.

        ``plan_check``: the option that forbids to write more than this plan, if there is one.
        ``warn``: see ``Nft.run``.
        """
        remaining = plan
        for _attempt in attempts():
            try:
                for text in scripts(remaining, NFT_FAMILIES[self.family], self.name, self._may_stay):
                    self.nft.run(text, warn)
                return
            except ToolError as error:
                is_busy = isinstance(error, BusyError)
                if not is_busy and (isinstance(error, ToolTimeoutError) or self.is_untouched(current_generation())):
                    raise
                failure, failed_steps = error, set(_steps(remaining))
                remaining = self.plan(self.read(), plan.after)
                if not is_busy and set(_steps(remaining)) == failed_steps:
                    raise
            unplanned = sorted({name for name, *_step in set(_steps(remaining)) - set(_steps(plan))})
            if plan_check and unplanned:
                raise NetfilterError(changed_since_check(plan_check, self.label, unplanned))
        raise NetfilterError(f"{gave_up(self.label)}. The last error: {failure}")

    def verify(self, desired: NftTable | None) -> None:
        """Read the table again. Raise an error if it differs from the desired state.

        A large table is read only if another program has changed nftables since it was read before.
        """
        if desired is None or len(desired.chains) <= _LARGE or not self.is_untouched(current_generation()):
            self._read_back(desired)

    def _read_back(self, desired: NftTable | None) -> None:
        remaining = self.plan(self.read(), desired)
        if remaining:
            names = [*(one.name for one in remaining.chains), *(one.name for one in remaining.sets)]
            raise NetfilterError(f"{self.label}: after writing, {len(names)} chains or sets differ from the plan: "
                                 f"{', '.join(names[:5])}. Another program may be changing them")

    def is_untouched(self, generation: int | None) -> bool:
        """Return whether only this program has changed nftables between the last read and a generation."""
        return self._base is not None and self._own_generation(generation) == self._base

    def _own_generation(self, generation: int | None) -> int | None:
        """Return a generation without the transactions of this program."""
        return None if generation is None else generation - self.nft.transactions

    def restore(self, before: NftTable | None, notes: list[str]) -> list[str]:
        """Change the table back to an earlier state, and read it again. Return its label if it differed."""
        back = self.plan(self.read(), before)
        if back:
            self.write(back, warn=notes.append)
            self._read_back(before)
        self.delete_unused_chains(back)
        return [self.label] if back or self.unused_chains(back) else []

    def unused_chains(self, plan: TablePlan) -> list[str]:
        """Return the chains that a plan, or an earlier one, leaves without rules."""
        if plan.before is None or plan.after is None:
            return []
        return [name for name in plan.before.chains if name not in plan.after.chains and self._may_stay(name)]

    def delete_unused_chains(self, plan: TablePlan) -> None:
        """Delete the :meth:`unused_chains` of a plan that was written.

        Up to Linux 6.1, the kernel refuses that for a short time. If it still does, they stay until the next change.
        """
        script = delete_chains(self.unused_chains(plan), NFT_FAMILIES[self.family], self.name)
        for delay in _DELETION_DELAYS:
            time.sleep(delay)
            try:
                self.nft.run(script)
                return
            except ToolTimeoutError:
                return
            except NetfilterError:
                continue


def _steps(plan: TablePlan) -> Iterator[tuple[str, ...]]:
    """Yield name and kind of each change. What is left of a plan that is partly written has no others."""
    if plan.changes_flags:
        yield "the flag dormant", "flag"
    for chain in plan.chains:
        yield chain.name, "chain"
    for change in plan.sets:
        yield change.name, "set"
        # A set that goes takes its elements along, such as the clients of session affinity, which change all the time.
        if change.after is not None and not change.is_replaced:
            yield from ((change.name, "remove", key) for key in change.removed)
        yield from ((change.name, "add", key) for key in change.added)
