# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets source addresses of pods through the ingress filter before and after the writes of a run.

The filter's configuration has them as ``PodSources.held``, so they outlast a flush, a reboot and a rollback.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Any

from ..cluster.pod_sources import KEPT_SOURCES, SOURCE_OPTIONS, PodSources, sources_of
from ..netfilter.errors import NetfilterError
from ..netfilter.model import FAMILIES
from ..netfilter.nftables.model import NftTable
from ..netfilter.nftables.own_table import INGRESS_MODULE, inner_addresses, part_of, with_filter_nodes
from ..netfilter.rules.addresses import family_of
from ..node_state.from_kernel import KernelState
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.own_table.dataplane import OwnTableDataplane
from ..reconcile.states import RunOptions
from ..state_dir import StateDir
from .commit_confirm import runs
from .commit_confirm.guard import configuration_in_force
from .commit_confirm.history import History
from .commit_confirm.snapshot import read_snapshot
from .installed_agent import OutdatedAgentError, check_agent
from .last_applied import Configuration
from .lock import keep_only, locked
from .opened_filter import is_opened
from .pod_entries import read_unstored, replace_in_force


def read_sources(state_dir: str, undone_run: str | None = None) -> dict[str, Any]:
    """Return the sources that each module has given to pods, and those that the filter has; None without a filter.

    With ``undone_run``, ``restored`` has the sources before that run, or before the last one if it is empty.
    """
    used: dict[str, list[str]] = {}
    admitted, restored = None, []
    # The modules report a damaged file.
    with suppress(NetfilterError, ValueError):
        directory = StateDir(state_dir)
        used = {module: sources_of(module, _in_force(directory, module).params or {}) for module in SOURCE_OPTIONS}
        if configuration := _filter(directory):
            admitted = sorted(set().union(*PodSources.from_kept(configuration.kept or {})))
        if undone_run is not None:
            restored = _before_run(directory, undone_run)
    return {"used": used, "admitted": admitted, "restored": restored}


def _before_run(state_dir: StateDir, run_id: str) -> list[str]:
    """The snapshot of a large node takes long to read, so it is read only for a run of the modules with sources."""
    history = History(state_dir)
    run = runs.newest(history.runs, run_id or "".join(history.undoable()[-1:]))
    modules = SOURCE_OPTIONS.keys() & (run.modules if run else ())
    if not (run and run.snapshot and modules):
        return []
    snapshot = read_snapshot(state_dir, (run.snapshot[0], run.snapshot[1]))
    configurations = filter(None, map(snapshot.configuration_of, modules) if snapshot else ())
    return sorted({address for old in configurations for address in sources_of(old.module, old.params or {})})


def missing_sources(addresses: Collection[str]) -> list[str]:
    """Return those of some addresses that the filter would keep out. Raises ``NetfilterError``."""
    return _missing(_parts(KernelState()), addresses)


def hold_sources(state_dir: str, addresses: Collection[str]) -> list[str]:
    """Let addresses in, and change nothing else. Return the new ones. Raises ``NetfilterError`` and ``ValueError``."""
    directory = StateDir(state_dir)
    if not (directory.exists() and missing_sources(addresses)):
        return []
    with locked(directory, "the hold of source addresses"):
        try:
            check_agent(directory)
        except OutdatedAgentError:
            # That agent would undo it. It has never let the sources of pods in.
            return []
        keep_only([INGRESS_MODULE])
        context = RunContext(RunOptions(families=FAMILIES), (), applied_backends={})
        parts = _parts(context.node)
        missing = _missing(parts, addresses)
        if configuration := _filter(directory):
            sources = PodSources.from_kept(configuration.kept or {})
            replace_in_force(directory, _with_held(configuration, {*sources.held, *missing}.difference(sources.listed)))
        desired = {family: with_filter_nodes(part, [text for text in missing if family_of(text) == family])
                   for family, part in parts.items()}
        OwnTableDataplane(INGRESS_MODULE, desired.get, corrects_sources=False).plan(context).apply(lambda: None, [])
    return missing


def release_sources(state_dir: str, addresses: Collection[str]) -> list[str]:
    """End the hold of some addresses, and return those that had one. Raises ``NetfilterError`` and ``ValueError``."""
    from .healing.reapply import run_again

    directory, messages = StateDir(state_dir), list[str]()
    if not directory.exists():
        return []
    with locked(directory, "the release of source addresses"):
        configuration = _filter(directory)
        held = set(PodSources.from_kept(configuration.kept or {}).held if configuration else ())
        if configuration is None or held.isdisjoint(addresses):
            return []
        configuration = _with_held(configuration, held.difference(addresses))
        if not run_again(directory, [configuration], messages.append):
            raise NetfilterError(messages[-1])
        replace_in_force(directory, configuration)
    return sorted(held.intersection(addresses))


def _in_force(state_dir: StateDir, module: str) -> Configuration:
    return configuration_in_force(state_dir, module) or read_unstored(state_dir, module)


def _filter(state_dir: StateDir) -> Configuration | None:
    configuration = _in_force(state_dir, INGRESS_MODULE)
    return configuration if (configuration.params or {}).get("entries") and not is_opened(state_dir) else None


def _with_held(configuration: Configuration, held: Collection[str]) -> Configuration:
    kept = dict(configuration.kept or {})
    sources = PodSources.from_kept(kept)._replace(held=sorted(held))
    kept.pop(KEPT_SOURCES, None)
    return configuration._replace(kept={**kept, **sources.to_kept()})


def _parts(node: NodeState) -> dict[str, NftTable]:
    return {family: part for family in FAMILIES if (part := part_of(node.own_table(family), INGRESS_MODULE))}


def _missing(parts: dict[str, NftTable], addresses: Collection[str]) -> list[str]:
    admitted: dict[str, Sequence[str]] = {family: inner_addresses(part, INGRESS_MODULE)[1]
                                          for family, part in parts.items()}
    return sorted(text for text in addresses if text not in admitted.get(family_of(text) or "", [text]))
