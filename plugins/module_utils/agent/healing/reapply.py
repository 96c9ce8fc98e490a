# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run modules again with their last-applied configurations."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

from ...finding import text_of
from ...netfilter.errors import NetfilterError
from ...netfilter.plan.summary import describe_counts
from ...reconcile.context import RunContext
from ...reconcile.dataplane import Dataplane
from ...reconcile.failure import ReconcileError
from ...reconcile.owner import is_followed_node
from ...reconcile.result import RunResult
from ...reconcile.run import run
from ...runtime_files import write_runtime_file
from ...state_dir import APPLIED, StateDir
from ...stored.format import StateError
from .. import last_applied
from ..entry_records import write_records
from ..follow.followed import FollowedObjects, objects_for
from ..followed_input import as_items
from ..last_applied import Configuration
from ..lock import keep_only
from ..modules import MODULES
from .confirmed_places import keep_places, read_places
from .markers import UNFINISHED_RESTORE
from .place_recorder import PlaceRecorder

Log = Callable[[str], None]


def reapply(state_dir: StateDir, configurations: Iterable[Configuration], log: Log) -> bool:
    """Run a module for each configuration, also after one has failed. Return False if any failed. Needs the lock."""
    write_runtime_file(UNFINISHED_RESTORE, {"unfinished": True})
    half_written: list[str] = []
    configurations = list(configurations)
    followed = followed_objects(state_dir, configurations, log)
    results = [_reapply(state_dir, configuration, followed, log, half_written) for configuration in configurations]
    if not half_written:
        write_runtime_file(UNFINISHED_RESTORE, {})
    return all(results)


def apply_to_present_pods(state_dir: StateDir, configurations: Sequence[Configuration], log: Log) -> bool:
    """Run the modules whose rules have other pods, and store nothing. Return False if any failed. Needs the lock."""
    for configuration in configurations:
        log(f"{configuration.module}: the pods or the addresses of the node have changed")
    return run_again(state_dir, configurations, log)


def run_again(state_dir: StateDir, configurations: Sequence[Configuration], log: Log) -> bool:
    """Run some modules, and store nothing. Return False if any failed. Needs the lock."""
    followed = followed_objects(state_dir, configurations, log)
    return None not in [_run_again(state_dir, configuration, followed, log, []) for configuration in configurations]


def followed_objects(state_dir: StateDir, configurations: Sequence[Configuration], log: Log) -> dict[str, list[Any]]:
    """Return the objects that the follower has saved, by kind; none on a node without it."""
    # Runs on a followed node keep its cluster file, so these objects are newer.
    return FollowedObjects(state_dir, log).read(configurations) if is_followed_node(state_dir) else {}


def prepare_run(state_dir: StateDir, configuration: Configuration,
                followed: dict[str, list[Any]]) -> tuple[RunContext, Callable[[], Dataplane]]:
    """Return the arguments of ``run`` for a configuration. Raises ``KeyError`` if it lacks an option."""
    _check_cluster_file(state_dir, configuration)
    module, objects = MODULES[configuration.module], objects_for(configuration, followed)
    params = configuration.options_for_rerun(module.options)
    context = RunContext(params, module.tables, applied_backends=configuration.backends())
    keep_places(context.node, read_places(state_dir))
    context.read_ahead()
    return context, partial(module.build, params, as_items(objects) if objects else None, context)


def _run_again(state_dir: StateDir, configuration: Configuration, followed: dict[str, list[Any]], log: Log,
               half_written: list[str]) -> RunResult | None:
    """Return None after a failure. ``half_written`` receives the module if its writes could not be undone."""
    module = configuration.module
    try:
        keep_only([module])
        context, build = prepare_run(state_dir, configuration, followed)
        try:
            done = run(context, build)
        finally:
            for warning in context.warnings:
                log(f"{module}: warning: {text_of(warning)}")
    except (NetfilterError, ValueError) as error:
        log(f"{module}: NOT restored: {error}")
        if isinstance(error, ReconcileError) and not error.details["rolled_back"]:
            half_written.append(module)
        return None
    except KeyError as error:
        log(f"{module}: NOT restored: {state_dir.file(APPLIED, module + '.json')} lacks the option {error}. Another "
            "release wrote the file. Run the module again with remember: true.")
        return None
    except (TypeError, AttributeError) as error:
        log(f"{module}: NOT restored: {state_dir.file(APPLIED, module + '.json')} may be damaged: {error!r}")
        return None
    log(f"{module}: " + (f"restored: {describe_counts(done.counts)}" if done.changed else "nothing was missing"))
    return done


def _reapply(state_dir: StateDir, configuration: Configuration, followed: dict[str, list[Any]], log: Log,
             half_written: list[str]) -> bool:
    """Return False after a failure."""
    module, recorder = configuration.module, PlaceRecorder()
    done = _run_again(state_dir, configuration, followed, log, half_written)
    if done is None:
        return False
    if done.plans:
        recorder.record(module, done.plans[0])
    if done.changed:
        # The node has the entries of the configuration again, and not those of later tasks without ``remember``.
        write_records({module: {}})
    present = configuration.moved_beside_felix() if done.is_beside_felix else configuration
    return _update_markers(state_dir, configuration, present._replace(markers=done.markers()), log)


def _check_cluster_file(state_dir: StateDir, configuration: Configuration) -> None:
    if configuration.cluster_sha256 is None:
        return
    path = last_applied.cluster_copy(state_dir, configuration.cluster_sha256)
    try:
        with open(path, "rb") as file:
            sha256 = hashlib.sha256(file.read()).hexdigest()
    except OSError as error:
        raise StateError(f"the cluster file {path} cannot be read: {error.strerror}") from None
    if sha256 != configuration.cluster_sha256:
        raise StateError(f"the cluster file {path} is damaged: its SHA-256 is {sha256}")


def _update_markers(state_dir: StateDir, configuration: Configuration, present: Configuration, log: Log) -> bool:
    """Store the markers. They can change, because they depend on the node's addresses and tools, and on Felix."""
    if present == configuration:
        return True
    try:
        last_applied.store(state_dir, present)
    except StateError as error:
        log(f"{configuration.module}: the markers of its last-applied configuration cannot be updated: {error}")
        return False
    return True
