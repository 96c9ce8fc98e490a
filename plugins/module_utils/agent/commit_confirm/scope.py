# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides which rules a rollback restores: those that its run has written, unless another program owns them now."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ...netfilter.kernel.process_tree import read_process
from ...netfilter.kernel.programs import OtherProgram, describe
from ...node_state.from_kernel import KernelState
from ...reconcile.owner import Owner, OwnerKind, owner_of, processes_of
from ...state_dir import StateDir
from ..last_applied import MODULE_ORDER
from .runs import RULES, Run


def _processes() -> KernelState:
    """Return a state in which k3s counts only while its kube-proxy runs. A rollback cannot wait for it to start."""
    return KernelState(read_only=True)


def _identities(programs: Sequence[OtherProgram]) -> list[str]:
    """Return a text for each process, which a later process with the same id does not have."""
    return [f"{process.pid} {process.started}" for program in programs if (process := read_process(int(program.pid)))]


def programs_by_module() -> dict[str, list[str]]:
    """Return the value of ``Run.programs`` for a guard that is armed now."""
    node = _processes()
    return {module: _identities(processes_of(module, node)()) for module in MODULE_ORDER}


class RollbackScope:
    """The modules that the rollback of one run concerns."""

    def __init__(self, state_dir: StateDir, run: Run, written: Sequence[str], takeover: bool,
                 is_armed: bool = False) -> None:
        """``written``: the modules to roll back. ``takeover``: the option of the rollback."""
        node, self._run = _processes(), run
        #: The modules that have written anything, and those that have written rules.
        self.written, self.with_rules = written, [module for module in written if run.modules.get(module) == RULES]
        #: The modules that have written only the collection's own table. No other program owns that.
        self.beside_felix = run.beside_felix
        self.owners: dict[str, Owner] = {}
        for module in MODULE_ORDER:
            find_programs = tuple if module in run.beside_felix else processes_of(module, node)
            # Nobody can give a timer an option, so the takeover of a run covers its guard. After the confirmation,
            # a restart may mean that the program has been given the rules back.
            has_taken_over = module in run.takeovers and (is_armed or any(
                identity in (run.programs or {}).get(module, ()) for identity in _identities(find_programs())))
            self.owners[module] = owner_of(find_programs, takeover or has_taken_over, state_dir)

    def changeable(self, modules: Sequence[str] = MODULE_ORDER) -> list[str]:
        """Return those of some modules whose rules no running program owns."""
        return [module for module in modules if not self.owners[module].is_program]

    def followed(self) -> list[str]:
        """Return the modules of the run whose rules the follower may have written since, with the run's options."""
        return [module for module in self.written if self.owners[module].kind == OwnerKind.FOLLOWER]

    def lost_by_reboot(self) -> list[str]:
        """Return the modules whose rules nobody else brings back after a reboot."""
        programs = self._run.programs or {}
        return [module for module in self.changeable() if not programs.get(module) or module in self._run.takeovers]

    def new_programs(self) -> list[OtherProgram]:
        """Return the processes of a kube-proxy or Felix that is known not to have run when the guard was armed."""
        before = self._run.programs
        if before is None:
            return []
        return list(dict.fromkeys(program for module, owner in self.owners.items()
                                  if owner.is_program and not before.get(module) for program in owner.programs))

    def left_modules(self) -> list[str]:
        """Return the modules that have written rules which a running program owns."""
        return [module for module in self.with_rules if self.owners[module].is_program]

    def left_rules(self) -> list[str]:
        """Return a sentence without its full stop for each program that keeps the rules of modules of the run."""
        return [owner.describe(modules) for owner, modules in self._by_program(self.written) if owner.is_program]

    def overridden(self) -> list[str]:
        """Return such a sentence for each running program whose rules ``takeover`` restores."""
        return [f"{describe(owner.programs)}. The rollback replaces rules of that program with old ones, which can "
                "stay until it writes all its rules again. Restart it after the rollback"
                for owner, _modules in self._by_program(self.changeable(self.with_rules))]

    def _by_program(self, modules: Sequence[str]) -> Iterator[tuple[Owner, list[str]]]:
        groups: dict[tuple[str, bool], list[str]] = {}
        for module in modules:
            if (owner := self.owners[module]).programs:
                groups.setdefault((describe(owner.programs), owner.is_program), []).append(module)
        return ((self.owners[group[0]], group) for group in groups.values())
