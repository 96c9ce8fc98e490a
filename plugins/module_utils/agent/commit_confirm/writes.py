# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What each recent run with a guard has written on this node. Its rollback restores no more than that.

A run of an earlier release has no record. Each module that its ``written.json`` names may then have written rules.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from ...netfilter.kernel.process_tree import read_process
from ...netfilter.kernel.programs import OtherProgram
from ...state_dir import GUARD, StateDir
from ...stored.format import StateError
from ..last_applied import MODULE_ORDER
from . import guard

WRITES = (GUARD, "writes.json")

#: What a module can write, from the least to the most: newer objects of the cluster in its last-applied configuration,
#: other options or entries there, and rules. A module that only deletes stale flows counts as the first.
OBJECTS, OPTIONS, RULES = _ORDER = ("objects", "options", "rules")
SYSCTLS = "sysctls"


class RunWrites(NamedTuple):
    """The record of one run."""

    run_id: str
    since: float
    #: The result of :func:`identities` for kube-proxy and Felix when the guard was armed, by module. None if unknown.
    programs: Mapping[str, Sequence[str]] | None = None
    #: The most that each module has written.
    modules: Mapping[str, str] = {}
    #: The modules that had the option ``takeover``.
    takeovers: Sequence[str] = ()
    has_sysctls: bool = False
    #: The modules of which each task had ``ModuleOptions.beside_felix``.
    beside_felix: Sequence[str] = ()

    def with_rules(self, modules: Sequence[str]) -> list[str]:
        """Return those of the modules in ``written.json`` that have changed rules, or may have."""
        return [module for module in modules if self.modules.get(module, RULES) == RULES]

    def changed_modules(self) -> list[str]:
        """Return the modules whose rules or options a confirmed run has changed; all if it has no record."""
        if not self.modules:
            return list(MODULE_ORDER)
        return [module for module, kind in self.modules.items() if kind != OBJECTS]

    def kinds(self) -> list[str]:
        """Return what the run has written, the most important first; nothing if that is unknown."""
        kinds = [kind for kind in reversed(_ORDER) if kind in self.modules.values()]
        return [*kinds, SYSCTLS] if self.has_sysctls else kinds

    def has_seen(self, module: str, programs: Sequence[OtherProgram]) -> bool:
        """Return whether one of these processes ran when the guard was armed. Others can be probes of that one."""
        return not {*identities(programs)}.isdisjoint((self.programs or {}).get(module, ()))


def has_undo(kinds: Collection[str]) -> bool:
    """Return whether a confirmed run with this result of ``RunWrites.kinds`` can be rolled back."""
    return RULES in kinds or OPTIONS in kinds


def identities(programs: Sequence[OtherProgram]) -> list[str]:
    """Return a text for each process, which a later process with the same id does not have."""
    return [f"{process.pid} {process.started}" for program in programs if (process := read_process(int(program.pid)))]


def read_all(state_dir: StateDir) -> dict[tuple[str, float], RunWrites]:
    """Return the records by id and time of their run. A damaged file counts as none: it must not stop a rollback."""
    with suppress(StateError, KeyError, TypeError, ValueError):
        runs = [RunWrites(**run) for run in (state_dir.read_json(*WRITES) or {"runs": []})["runs"]]
        return {(run.run_id, run.since): run for run in runs if {*dict(run.modules).values()} <= {*_ORDER}}
    return {}


def read(state_dir: StateDir, run_id: str, since: float) -> RunWrites:
    """Return the record of a run."""
    return read_all(state_dir).get((run_id, since), RunWrites(run_id, since))


def begin(state_dir: StateDir, run: RunWrites, kept: Collection[str]) -> None:
    """Add the record of a new run, and drop those of all runs whose id is not in ``kept``. Raises ``StateError``."""
    _write(state_dir, [*(old for old in read_all(state_dir).values() if old.run_id in kept), run])


def note_module(state_dir: StateDir, module: str, kind: str, takeover: bool, is_beside_felix: bool) -> None:
    """Note what a module of the armed run is about to write."""
    if run := _of_armed(state_dir):
        takeovers = sorted({*run.takeovers, module}) if takeover else run.takeovers
        most = max(run.modules.get(module, kind), kind, key=_ORDER.index)
        beside_felix = [name for name in run.beside_felix if name != module]
        if is_beside_felix and (module in run.beside_felix or module not in run.modules):
            beside_felix.append(module)
        _replace(state_dir, run._replace(modules={**run.modules, module: most}, takeovers=takeovers,
                                         beside_felix=beside_felix))


def note_sysctls(state_dir: StateDir) -> None:
    """Note that the armed run is about to change a sysctl or its file. Raises ``StateError``."""
    if run := _of_armed(state_dir):
        _replace(state_dir, run._replace(has_sysctls=True))


def is_change(state_dir: StateDir, run_id: str, since: float) -> bool:
    """Return whether the run of ``written.json`` has something to undo after its confirmation: rules or options.

    Only such a run replaces the snapshot of the last change.
    """
    try:
        modules = _written(state_dir)
    except StateError:
        return True
    kinds = read(state_dir, run_id, since).modules
    return any(kinds.get(module) != OBJECTS for module in modules)


def _written(state_dir: StateDir) -> list[str]:
    return guard.read_modules(state_dir, guard.WRITTEN) if state_dir.exists(*guard.WRITTEN) else []


def _of_armed(state_dir: StateDir) -> RunWrites | None:
    armed = guard.read_armed(state_dir)
    return read(state_dir, armed.run_id, armed.since) if armed else None


def _replace(state_dir: StateDir, run: RunWrites) -> None:
    runs = read_all(state_dir)
    if runs.get((run.run_id, run.since)) != run:
        _write(state_dir, list({**runs, (run.run_id, run.since): run}.values()))


def _write(state_dir: StateDir, runs: Sequence[RunWrites]) -> None:
    state_dir.write_json({"runs": [run._asdict() for run in runs]}, *WRITES)
