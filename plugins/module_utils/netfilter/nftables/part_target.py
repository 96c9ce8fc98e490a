# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Compute what a shared table looks like when one module has its desired state. Pure functions."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from ...messages import one_line
from ..errors import PlanError
from ..model import Jump, SharedChain
from . import shared_chains
from .model import DORMANT, EMPTY_TABLE, NftChain, NftTable
from .part import DesiredPart
from .plan import essential
from .spelling import same_rule

#: The first alternative skips comments.
_REFERENCE = re.compile(r'"[^"]*"|(@|\bjump |\bgoto )([^\s,;"]+)')


class PartTarget:
    """The table after a run. Raises ``PlanError`` if foreign rules prevent a repair.

    Chains and sets that stay as they are remain the same objects.
    """

    def __init__(self, current: NftTable, part: DesiredPart, label: str) -> None:
        """``current``: without numbers of packets in the chains that ``part`` names. ``label``: for messages."""
        self._current, self._part, self._label = current, part, label
        self.warnings: list[str] = []
        self._sets = {**part.used_sets, **{name: content for name, content in current.sets.items()
                                           if not part.owns_set(name)}, **part.sets}
        self._chains = {**part.used_chains, **{name: chain for name, chain in current.chains.items()
                                               if not part.owns_chain(name)}}
        for name, chain in part.chains.items():
            old = current.chains.get(name)
            self._chains[name] = old if old and _same_chain(old, chain) else chain
        for shared in part.shared_chains:
            if part.earlier is None:
                self._place(shared)
            else:
                self._restore(shared, part.earlier)
        self._keep_referenced()
        self._check_replacements()

    def table(self) -> NftTable:
        """Return the table."""
        part, declaration = self._part, list(self._current.declaration)
        if part.earlier is not None:
            if part.earlier.is_dormant and not self._current.is_dormant:
                declaration.append(DORMANT)
        elif self._current.is_dormant and (part.chains or part.sets):
            declaration.remove(DORMANT)
        return self._current._replace(sets=self._sets, chains=self._chains, declaration=tuple(declaration))

    def _rules(self, name: str) -> Sequence[str]:
        return self._chains.get(name, NftChain()).rules

    def _write(self, name: str, rules: Sequence[str], declaration: Sequence[str] = ()) -> None:
        """Set the rules of a shared or base chain. ``declaration``: for a new one."""
        chain = self._chains.get(name, NftChain(declaration))
        self._chains[name] = chain if list(chain.rules) == rules else chain._replace(rules=rules)

    def _place(self, shared: SharedChain) -> None:
        rules = shared_chains.with_own_rules(self._rules(shared.name), shared)
        if not rules:
            self._remove(shared, EMPTY_TABLE)
            return
        self._write(shared.name, rules)
        for jump in shared.jumps if shared.rules else ():
            self._repair_hook(jump)
            self._write(jump.parent, shared_chains.with_jump(self._rules(jump.parent), jump),
                        (self._part.base_chains[jump.parent],))

    def _repair_hook(self, jump: Jump) -> None:
        chain, desired = self._chains.get(jump.parent), self._part.base_chains[jump.parent]
        if chain is None or _hook(chain.declaration) == _hook((desired,)):
            return
        if shared_chains.without_jump(chain.rules, jump) or not _accepts(chain):
            raise PlanError(f"{self._label}: chain {jump.parent} has {_hook(chain.declaration) or 'no hook'} instead "
                            f"of {_hook((desired,))}. The kernel can only replace the chain, which would remove its "
                            "foreign rules or its policy. Delete the chain first")
        self._chains[jump.parent] = chain._replace(declaration=(desired,))

    def _remove(self, shared: SharedChain, earlier: NftTable) -> None:
        """Remove a shared chain, its jumps, and base chains without other content, unless they existed earlier."""
        self._chains.pop(shared.name, None)
        for jump in shared.jumps:
            if jump.parent in self._chains:
                self._write(jump.parent, shared_chains.without_jump(self._rules(jump.parent), jump))
                base = self._chains[jump.parent]
                if jump.parent in earlier.chains:
                    self._restore_hook(jump, earlier)
                elif not base.rules and _accepts(base):
                    del self._chains[jump.parent]

    def _restore(self, shared: SharedChain, earlier: NftTable) -> None:
        old, now = earlier.chains.get(shared.name, NftChain()), self._rules(shared.name)
        has_own = any(shared_chains.is_own(rule, shared) for rule in (*old.rules, *now))
        if not has_own and (old.rules or now or shared.name in self._chains):
            return
        rules = shared_chains.with_earlier_rules(now, shared, old.rules)
        if not rules and (old.rules or shared.name not in earlier.chains):
            if has_own:
                self._remove(shared, earlier)
            return
        self._write(shared.name, rules, old.declaration)
        for jump in shared.jumps:
            base = earlier.chains.get(jump.parent, NftChain())
            had_jump = any(shared_chains.is_jump(rule, jump) for rule in base.rules)
            # Rules that others have added since then need the jump.
            if had_jump or set(rules).issubset(old.rules):
                jumps = shared_chains.with_earlier_jumps(self._rules(jump.parent), jump, base.rules)
                if jumps or jump.parent in earlier.chains or not _accepts(self._chains.get(jump.parent, base)):
                    self._write(jump.parent, jumps, base.declaration)
                    self._restore_hook(jump, earlier)
                else:
                    self._chains.pop(jump.parent, None)

    def _restore_hook(self, jump: Jump, earlier: NftTable) -> None:
        chain = self._chains[jump.parent]
        old = earlier.chains.get(jump.parent, chain)
        if _hook(old.declaration) != _hook(chain.declaration) and _accepts(chain) and not shared_chains.without_jump(
                chain.rules, jump):
            self._chains[jump.parent] = chain._replace(declaration=old.declaration)

    def _keep_referenced(self) -> None:
        """Keep the stale chains and sets that the kernel would refuse to delete."""
        current = self._current
        stale = [*(name for name in current.chains if name not in self._chains),
                 *(f"@{name}" for name in current.sets if name not in self._sets)]
        for name, user in self._users(stale, with_owned=True).items():
            if name[0] == "@":
                self._sets[name[1:]] = current.sets[name[1:]]
                self.warnings.append(f"{self._label}: set {name[1:]} is no longer needed, but it is kept because "
                                     f"{user} uses it")
            else:
                self._chains[name] = current.chains[name]._replace(rules=[])
                self.warnings.append(f"{self._label}: chain {name} is no longer needed. It is emptied and not deleted, "
                                     f"because {user} leads to it")

    def _check_replacements(self) -> None:
        """Another type or hook requires a new set or chain, and the kernel deletes only those that are unused."""
        changes = {f"@{name}": (self._current.sets[name].declaration, content.declaration)
                   for name, content in self._sets.items() if name in self._current.sets}
        changes.update((name, (self._current.chains[name].declaration, chain.declaration))
                       for name, chain in self._chains.items() if name in self._current.chains)
        replaced = [name for name, (old, new) in changes.items() if old != new and essential(old) != essential(new)]
        for name, user in self._users(replaced, with_owned=False).items():
            # No rule can lead to a chain with a hook. So these rules are new, and lead to the repaired chain.
            if name[0] == "@" or not _hook(changes[name][0]):
                old, new = (one_line(", ".join(essential(lines))) or "no hook" for lines in changes[name])
                raise PlanError(f"{self._label}: {f'set {name[1:]}' if name[0] == '@' else f'chain {name}'} has {old} "
                                f"instead of {new}. The kernel cannot change that while {user} uses it. Remove that "
                                "first")

    def _users(self, names: Sequence[str], with_owned: bool) -> dict[str, str]:
        """Return those chains and sets (``@NAME``) that will be in use, each with one of its users."""
        users: dict[str, str] = {}
        for user, text in self._texts(with_owned) if names else ():
            if any(name in text for name in names):
                for kind, target in _REFERENCE.findall(text):
                    name = f"@{target}" if kind == "@" else target
                    if name in names:
                        users.setdefault(name, user)
        return users

    def _texts(self, with_owned: bool) -> Iterator[tuple[str, str]]:
        for name, chain in self._chains.items():
            if with_owned or name not in self._part.chains:
                yield f"a foreign rule in chain {one_line(name)}", "\n".join(chain.rules)
        for name, content in self._sets.items():
            yield f"the foreign map {one_line(name)}", "\n".join(content.elements.values())


def _same_chain(current: NftChain, desired: NftChain) -> bool:
    return essential(current.declaration) == essential(desired.declaration) and (
        current.rules == desired.rules or (len(current.rules) == len(desired.rules) and all(
            same_rule(old, new, with_comment=True) for old, new in zip(current.rules, desired.rules))))


def _hook(declaration: Sequence[str]) -> str:
    """Return type, hook and priority of a chain; empty if it has none."""
    return "".join(line.partition(";")[0] for line in declaration if line.startswith("type "))


def _accepts(chain: NftChain) -> bool:
    """A policy that drops is content of another program."""
    return not any("policy drop" in line for line in essential(chain.declaration))
