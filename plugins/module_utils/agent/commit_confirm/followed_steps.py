# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The steps of a rollback that write the old options, with the node's present objects and pods.

The rules in a snapshot have the endpoints and pods of its time. They are restored only if these steps are not possible.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from ...announcements.giving_way import GivingWay
from ...netfilter.diff_entry import DiffEntry
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.conntrack import FlowSelector
from ...netfilter.nftables.own_table import OWN_LISTS
from ...reconcile.context import RunContext
from ...reconcile.owner import SERVICE_MODULE, is_followed_node
from ...reconcile.result import RunResult
from ...reconcile.run import run
from ...state_dir import APPLIED, PENDING, StateDir
from .. import last_applied
from ..exported_pods import with_exported_pods
from ..follow.followed import FollowedObjects, has_unsaved_objects, objects_for
from ..follow.resources import follows_cluster
from ..follow.sharing import FollowerState, ask_follower
from ..followed_input import as_items
from ..healing.confirmed_places import Places, keep_places, places_before
from ..last_applied import Configuration
from ..modules import MODULES
from ..pod_entries import names_pods, read_unstored
from .guard import configurations_in_force
from .snapshot import Snapshot

#: Seconds that a rollback waits for a follower that has just started.
_LOADING_TIME = 10.0
_RETRY_SECONDS = 0.1


class FollowedStep(NamedTuple):
    """The rollback of one module. A step is false if the node already has the rules that it would write."""

    configuration: Configuration
    objects: Sequence[Any] | None
    #: The result in check mode.
    planned: RunResult
    places: Places
    #: The run deletes its own.
    stale_flows: Sequence[FlowSelector] = ()
    needs: Collection[str] = ()
    #: Whether the snapshot is restored first, because the old options would not remove all new rules.
    follows_snapshot: bool = False

    def __bool__(self) -> bool:
        return self.planned.changed or self.follows_snapshot

    @property
    def label(self) -> str:
        """The module."""
        return self.configuration.module

    def names(self) -> list[str]:
        """Return what the step changes."""
        present = "pods" if self.objects is None and names_pods(self.configuration) else "objects"
        return [f"options of {self.label} with the present {present}"] if self else []

    def diff(self, limit: int) -> Sequence[DiffEntry]:
        """Return the changes as a diff."""
        return _run(self.configuration, self.objects, self.places, is_check=True, diff_limit=limit).diff if self else []

    def carry_out(self, _notes: list[str]) -> list[str]:
        """Plan again, because an earlier step may have changed a shared chain, and write."""
        if self.planned.plans:
            _run(self.configuration, self.objects, self.places, is_check=False)
        return self.names()

    def describe_remaining(self) -> str:
        """Return what still differs after a failure, which has undone its own writes."""
        return f"the rules of {self.label}"


def plan_followed(state_dir: StateDir, snapshot: Snapshot, modules: Collection[str], beside_felix: Collection[str],
                  edited: Collection[str]) -> list[FollowedStep]:
    """Return a step for each of these modules that can be rolled back with the present objects or pods.

    ``beside_felix``: the modules that must leave Felix's chains alone, also if their old options had rules there.
    ``edited``: those that keep the objects of their last run, unless the follower has newer ones.
    """
    steps, places = [], places_before(state_dir, snapshot, modules)
    for module in modules:
        old = _old_configuration(snapshot, module, module in beside_felix)
        # The snapshot needs neither valid objects nor a configuration.
        with suppress(NetfilterError, ValueError, KeyError):
            steps += _plan(state_dir, old, module in edited, places) if old else []
    return steps


def _plan(state_dir: StateDir, old: Configuration, is_edited: bool, places: Places) -> list[FollowedStep]:
    new = _newest_configuration(state_dir, old.module)
    if is_edited:
        new = new or read_unstored(state_dir, old.module)
        old = with_exported_pods(old.with_objects_of(new))
    leaves_rules = new is not None and _leaves_rules(old, new)
    if leaves_rules and not is_edited:
        return []
    old, objects = _with_followed_objects(state_dir, old, new if new and new.params else old)
    if objects is None and not (is_edited or names_pods(old)):
        return []
    planned = _run(old, objects, places, is_check=True)
    if is_edited and planned.plans:
        old = old._replace(markers=planned.markers())
    return [FollowedStep(old, objects, planned, places, follows_snapshot=leaves_rules)]


def _with_followed_objects(state_dir: StateDir, old: Configuration,
                           new: Configuration) -> tuple[Configuration, Sequence[Any] | None]:
    """Return the old options, and the objects of the follower if it has any for them."""
    by_kind = _present_objects(state_dir, new) if is_followed_node(state_dir) and follows_cluster(old) else None
    if by_kind is None:
        return old, None
    return old.with_source_of(new) if follows_cluster(new) else old, as_items(by_kind)


def _old_configuration(snapshot: Snapshot, module: str, is_beside_felix: bool) -> Configuration | None:
    old = snapshot.configuration_of(module)
    if old is None or not is_beside_felix:
        return old
    # The floating IPs of objects are those that Felix writes itself.
    return None if (old.params or {}).get("mappings") is None else old.moved_beside_felix()


def options_after_handover(state_dir: StateDir, snapshot: Snapshot) -> Configuration | None:
    """Return the options of kube-proxy's rules, which the follower keeps if its handover is rolled back.

    A rollback does not start kube-proxy. The result is None if the snapshot lacks these options.
    """
    old = snapshot.taken_over.get(SERVICE_MODULE)
    if old is None or SERVICE_MODULE in snapshot.applied:
        return None
    # The follower needs only the options, so a damaged file must not stop the rollback.
    with suppress(NetfilterError, ValueError, KeyError):
        new = _newest_configuration(state_dir, SERVICE_MODULE)
        if new and follows_cluster(new):
            old = old.with_source_of(new)
            if old.params == new.params:
                return new
        # The snapshot has the markers of the run's rules, which can be those of another mode.
        return old._replace(markers=_run(old, None, {}, is_check=True).markers())
    return old


def idle_warnings(state_dir: StateDir, restored: Configuration | None, has_proxy: bool) -> list[str]:
    """Return a sentence without its full stop if the follower stops updating Services with this configuration."""
    if restored and follows_cluster(restored):
        return []
    with suppress(NetfilterError):
        new = _newest_configuration(state_dir, SERVICE_MODULE)
        if new is None or not follows_cluster(new):
            return []
    if has_proxy:
        advice = "Apply again before you stop kube-proxy, or set node_kube_nat: false to keep it"
    else:
        advice = "Start kube-proxy, or apply again"
    return ["after the rollback, nodenet-follow has no options for Services, so it neither updates their rules nor "
            f"answers their health checks. {advice}"]


def _newest_configuration(state_dir: StateDir, module: str) -> Configuration | None:
    return last_applied.read(state_dir, PENDING, module) or last_applied.read(state_dir, APPLIED, module)


def _leaves_rules(old: Configuration, new: Configuration) -> bool:
    """Return whether the new configuration has rules in a family or a backend that the old one does not look at."""
    if old.is_beside_felix and new.params is not None and not new.is_beside_felix:
        return True
    if old.module in OWN_LISTS or old.is_beside_felix:
        # It has no rules in a family without pods, but looks at each that its options name.
        return bool((old.params or {}).get("families")) and not new.families() <= {*(old.params or {})["families"]}
    backends = new.backends()
    return bool(new.families() - old.families()) or any(
        backends.get(family, backend) != backend for family, backend in old.backends().items())


def _present_objects(state_dir: StateDir, present: Configuration) -> dict[str, list[Any]] | None:
    """Return the follower's objects, if they are current or the node's rules have them. Otherwise return None."""
    end = time.monotonic() + _LOADING_TIME
    while (answer := ask_follower(present.module, with_objects=True)).state == FollowerState.LOADING:
        if time.monotonic() > end:
            return None
        time.sleep(_RETRY_SECONDS)
    if answer.objects is not None:
        is_in_force = answer.source in ("", present.source)
        return answer.objects if answer.state == FollowerState.CURRENT or is_in_force else None
    if has_unsaved_objects(present):
        # The saved objects can be older than the snapshot.
        return None
    # A damaged file of another module must not stop the rollback.
    readable = configurations_in_force(state_dir, on_damage=lambda _module, _error: None)
    saved = FollowedObjects(state_dir, lambda _warning: None).read(readable)
    return objects_for(present, saved)


def _run(configuration: Configuration, objects: Sequence[Any] | None, places: Places, is_check: bool,
         diff_limit: int = 1) -> RunResult:
    module = MODULES[configuration.module]
    # The caller has decided which rules stay with kube-proxy or Felix.
    options = replace(configuration.options_for_rerun(module.options), takeover=True, check_mode=is_check,
                      diff_limit=diff_limit, verify=True)
    context = RunContext(options, module.tables, applied_backends=configuration.backends())
    context.with_traffic = False
    context.giving_way = GivingWay.AFTER_RULES
    keep_places(context.node, places)
    return run(context, partial(module.build, options, objects, context))
