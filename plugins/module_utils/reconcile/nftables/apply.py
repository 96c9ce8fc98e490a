# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read, compare, write and restore one nftables table in one address family."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.busy.contention import BusyError
from ...netfilter.kernel.fingerprint import current_generation
from ...netfilter.kernel.nft import Nft
from ...netfilter.nftables.listing import parse_table
from ...netfilter.nftables.model import NFT_FAMILIES, NftTable
from ...netfilter.nftables.plan import TablePlan, plan_table
from ...netfilter.nftables.script import delete_chains, scripts
from ..failure import changed_since_check

#: nft needs seconds to read a table with more chains.
_LARGE = 1000


class TableTool:
    """One table. All methods raise ``NetfilterError``."""

    def __init__(self, nft: Nft, family: str, name: str, may_stay: Callable[[str], bool],
                 generation: int | None = None) -> None:
        """``may_stay``: returns whether a chain may exist without rules although it is not in the desired state.

        ``generation``: that of nftables when the caller read the table.
        """
        self.family, self.name = family, name
        self._nft, self._may_stay = nft, may_stay
        #: The generation when the table was read, without the transactions of this program.
        self._base = generation

    @property
    def label(self) -> str:
        """Return address family and table: ``ipv4 kube-proxy``."""
        return f"{self.family} {self.name}"

    def read(self) -> NftTable | None:
        """Return the table, None if it does not exist."""
        self._base = self._own_generation(current_generation())
        text = self._nft.list_table(NFT_FAMILIES[self.family], self.name)
        return None if text is None else parse_table(text)

    def plan(self, current: NftTable | None, desired: NftTable | None) -> TablePlan:
        """Return what changes the table from one state to another."""
        return plan_table(current, desired, self._may_stay)

    def write(self, plan: TablePlan, plan_check: str = "") -> None:
        """Carry out a plan. One transaction makes it effective.

        ``plan_check``: the option that forbids to write more than this plan, if there is one.
        """
        try:
            self._run(plan)
        except BusyError:
            fresh = self.plan(self.read(), plan.after)
            if plan_check and (unplanned := sorted({name for name, *_step in set(_steps(fresh)) - set(_steps(plan))})):
                raise NetfilterError(changed_since_check(plan_check, self.label, unplanned)) from None
            self._run(fresh)

    def _run(self, plan: TablePlan) -> None:
        for text in scripts(plan, NFT_FAMILIES[self.family], self.name, self._may_stay):
            self._nft.run(text)

    def verify(self, desired: NftTable | None) -> None:
        """Read the table again. Raise an error if it differs from the desired state.

        A large table is read only if another program has changed nftables since it was read before.
        """
        if desired is not None and len(desired.chains) > _LARGE and self.is_untouched(current_generation()):
            return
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
        return None if generation is None else generation - self._nft.transactions

    def restore(self, before: NftTable | None, _notes: list[str]) -> list[str]:
        """Change the table back to an earlier state. Return its label if it differed."""
        back = self.plan(self.read(), before)
        if not back:
            return []
        self.write(back)
        self.verify(before)
        return [self.label]

    def delete_unused_chains(self, plan: TablePlan) -> None:
        """Delete the chains that a plan, or an earlier one, has left without rules.

        Up to Linux 6.1, the kernel refuses that for a short time. Then they stay until the next change.
        """
        if plan.before is None or plan.after is None:
            return
        unused = [name for name in plan.before.chains if name not in plan.after.chains and self._may_stay(name)]
        with suppress(NetfilterError):
            self._nft.run(delete_chains(unused, NFT_FAMILIES[self.family], self.name))


def _steps(plan: TablePlan) -> Iterator[tuple[str, ...]]:
    """Yield name and kind of each change. What is left of a plan that is partly written has no others."""
    if plan.changes_flags:
        yield "the flag dormant", "flag"
    for chain in plan.chains:
        yield chain.name, "chain"
    for change in plan.sets:
        yield change.name, "set"
        yield from ((change.name, "remove", key) for key in change.removed)
        yield from ((change.name, "add", key) for key in change.added)
