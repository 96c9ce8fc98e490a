# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Watches the API, and updates the rules of the modules whose objects change."""

from __future__ import annotations

import os
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import suppress

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel import tool_limit
from ...netfilter.kernel.repetition import renew_limit
from ...runtime_files import (
    FOLLOW_STARTS,
    FOLLOW_STATUS,
    FOLLOW_STOPPED,
    read_runtime_file,
    write_runtime_file,
)
from ...state_dir import FOLLOW
from ...stored.format import NewerFormatError, StateError
from ..commit_confirm.confirm import finish_confirmation
from ..commit_confirm.guard import configurations_in_force
from ..last_applied import Configuration
from ..lock import lock_time, locked
from ..own_entries import has_own_entries, needs_nodes
from ..pod_entries import needs_follower
from .conntrack_settings import ConntrackSettings
from .continuity import Continuity
from .followed import FollowedObjects, objects_for
from .handover import PortHandover
from .health_checks import identity_of
from .in_force import ObjectsInForce
from .loop import Loop, not_updated
from .options import FollowOptions
from .proxy_ports import ProxyPorts
from .resources import (
    KINDS,
    SERVICE_RESOURCES,
    Objects,
    followed_proxy,
    follows_cluster,
    kinds_of,
    own_node_name,
)
from .rule_checks import RuleChecks
from .schedule import RETRY_SECONDS, Schedule
from .sharing import FollowerAnswer, FollowerState, listen, serve
from .statistics import Statistics
from .store import Store, Trigger, by_namespace
from .systemd import notify
from .updater import KUBE_PROXY
from .watches import Watches

#: Seconds that an update waits for a second change, and then for each further one.
_FIRST_PAUSE, _GROUP_PAUSE = 0.001, 0.02


class ClusterSource:
    """Implements :class:`EventSource`."""

    def __init__(self, loop: Loop, options: FollowOptions) -> None:
        self._loop, self._options = loop, options
        state_dir, log = self._state_dir, self._log = loop.state_dir, loop.log
        self._store = Store(options.max_service_loss_percent, log, options.loss_confirmation_period, loop.changed)
        self._followed = FollowedObjects(state_dir, log)
        self._continuity = Continuity(options.sync_period)
        self._in_force = ObjectsInForce(self._store)
        self._program = os.path.realpath(sys.argv[0])
        self._watches = Watches(self._store, self._followed, options.access, log)
        self._schedule = Schedule(options.min_sync_period, options.sync_period, time.monotonic())
        self._updaters, self._errors = loop.updaters, loop.errors
        self._statistics = Statistics(self._store, 2 * options.sync_period, self._count_rules)
        self._ports = ProxyPorts(options, self._statistics, self._followed, log)
        self._handover = PortHandover(self._ports.servers, log, self._store.request_update, self._follows_services)
        self._handover.check()
        #: The kinds that each module needs.
        self._kinds: dict[str, Sequence[str]] = {}
        #: When the changes that are not applied yet happened in the cluster.
        self._trigger_times: list[Trigger] = []
        #: When this program has locked the state directory.
        self._lock_time = 0
        #: When a module of Calico may run again after its failure. The Services do not wait for it.
        self._retry_at: dict[str, float] = {}
        #: The error of each module whose stored configuration cannot be read. Its rules stay as they are.
        self._damaged: dict[str, str] = {}
        self._has_proxy = False
        self._conntrack = ConntrackSettings(options.conntrack, options.conntrack_timeouts, log)

    def start(self) -> None:
        """Start the watches and the servers."""
        tool_limit.hang_listeners.append(self._report_hang)
        threading.Thread(target=self._handover.run, args=(self._loop.stopped.wait,), daemon=True,
                         name="handover").start()
        self._set_sysctls()
        configurations = self._configurations()
        self._watch(configurations)
        self._ports.answer_for_rules(configurations)
        self._share_objects()
        if not (self._store.collections or needs_follower(self._state_dir)):
            self._log("warning: there is nothing to follow. Write Services, egress entries, or floating IPs that name "
                      "their pods, with the role node, with apply, or with remember: true")

    def seconds_until_due(self) -> float:
        """Return the time until an update or a check is due."""
        if self._has_proxy != self._handover.is_running:
            return 0
        now = time.monotonic()
        seconds = self._schedule.seconds_until_check(now)
        return min(seconds, self._schedule.seconds_until_update(now)) if self._is_pending() else seconds

    def step(self) -> None:
        """Carry out the update or the check that is due."""
        self._notice_proxy()
        now = time.monotonic()
        may_update = self._schedule.seconds_until_update(now) <= 0
        check = self._schedule.seconds_until_check(now) <= 0 or (may_update and self._has_other_run())
        if check or (may_update and self._is_pending()):
            self._wait_for_group()
            self._update(check)
            if check:
                self._save_objects()
                self._set_sysctls()
            self._loop.garbage.collect(may_take_long=check)

    def stop(self) -> None:
        """Save the objects, and record an end in order."""
        self._followed.save()
        write_runtime_file(FOLLOW_STOPPED, {"time": time.time()})
        for name in (FOLLOW_STATUS, FOLLOW_STARTS):
            write_runtime_file(name, {})

    def objects_of(self, configuration: Configuration) -> Objects | None:
        """Return the objects that the rules of a module have; None for those of its cluster file."""
        return self._in_force.objects_of(configuration.module) or self._saved_objects(configuration)

    def _configurations(self) -> list[Configuration]:
        """Return those in force, and note the damaged ones. Raises ``NewerFormatError``."""
        damaged = {}

        def note(module: str, error: StateError) -> None:
            if isinstance(error, NewerFormatError):
                raise error
            damaged[module] = not_updated(error)

        configurations = configurations_in_force(self._state_dir, note)
        self._damaged = damaged
        return configurations

    def _saved_objects(self, configuration: Configuration) -> Objects | None:
        if not follows_cluster(configuration):
            return None
        saved = objects_for(configuration, self._followed.read(self._configurations()))
        return by_namespace(saved) if saved else None

    def _follows_services(self) -> bool:
        """Return whether the node has options for Services. If that is unknown, it may have them."""
        try:
            return followed_proxy(self._configurations()) is not None or KUBE_PROXY in self._damaged
        except NetfilterError:
            return True

    def _notice_proxy(self) -> None:
        had_proxy, self._has_proxy = self._has_proxy, self._handover.is_running
        if self._has_proxy:
            self._in_force.leave_to_proxy(KUBE_PROXY)
        if had_proxy != self._has_proxy:
            with suppress(NetfilterError):
                configurations = self._configurations()
                # kube-proxy writes none of the rules of a follower that has only those of Calico.
                if followed_proxy(configurations) or not any(map(follows_cluster, configurations)):
                    self._followed.leave_to_proxy(configurations)
        if had_proxy and not self._has_proxy:
            # Take over at once, and read what it has left.
            self._updaters.pop(KUBE_PROXY, None)
            self._schedule.end_pause()

    def _save_objects(self) -> None:
        if self._store.problems():
            # The next process may get no newer ones.
            self._followed.save()
        else:
            self._followed.save_if_due()

    def _is_replaced(self) -> bool:
        return self._program != os.path.realpath(sys.argv[0])

    def _share_objects(self) -> None:
        try:
            threading.Thread(target=serve, args=(listen(), self._answer), daemon=True, name="sharing").start()
        except OSError as error:
            self._log(f"warning: runs on this node cannot get the objects, and use their own: {error}")

    def _answer(self, module: str, with_objects: bool) -> FollowerAnswer:
        if module == KUBE_PROXY:
            # The first run of a handover needs the objects before the node has a configuration.
            self._watches.add(SERVICE_RESOURCES, [])
        elif not self._kinds.get(module):
            return FollowerAnswer(FollowerState.UNFOLLOWED)
        if self._is_replaced() and not with_objects:
            return FollowerAnswer(FollowerState.LOADING)
        return self._in_force.answer(module, self._kinds.get(module) or KINDS[module], with_objects)

    def _report_hang(self, error: str) -> None:
        """Show at once that a tool hangs. The update ends much later if further tools hang too."""
        self._log(f"warning: {error}")
        notify("WATCHDOG=1")
        if status := read_runtime_file(FOLLOW_STATUS):
            write_runtime_file(FOLLOW_STATUS, {**status, "errors": {**self._errors, "": error}})

    def _set_sysctls(self) -> None:
        with suppress(NetfilterError):
            proxy = followed_proxy(self._configurations())
            # Without options for Services, the configuration of a running kube-proxy is unknown, and its values stay.
            if proxy or not (self._handover.is_running or KUBE_PROXY in self._damaged):
                self._conntrack.apply(proxy.params or {} if proxy else {})

    def _has_other_run(self) -> bool:
        """Return whether another program of the collection may have written rules since the last update."""
        return lock_time(self._state_dir) not in (0, self._lock_time)

    def _is_pending(self) -> bool:
        """Return whether there are changes to apply, and at least one module has all objects that it needs."""
        must_retry = any(self._retry_at.get(module, 0) <= time.monotonic() for module in self._errors)
        return bool(self._store.queued or must_retry) and any(map(self._store.is_complete, self._kinds.values()))

    def _wait_for_group(self) -> None:
        """Wait until no more changes arrive, at most ``min_sync_period``: many objects often change at once."""
        end, count, pause = time.monotonic() + self._options.min_sync_period, -1, _FIRST_PAUSE
        while count != self._store.changes and time.monotonic() < end:
            count = self._store.changes
            self._loop.stopped.wait(pause)
            pause = _GROUP_PAUSE

    def _watch(self, configurations: Sequence[Configuration]) -> None:
        """Watch all resources that the configurations need."""
        self._store.node_name = own_node_name(configurations)
        self._watches.fit(configurations)
        self._kinds = {one.module: kinds_of(one) for one in configurations}
        for one in configurations:
            if one.module == KUBE_PROXY and one.params:
                self._statistics.answer_as(str(one.params.get("mode")), str(one.params.get("layout")))
        self._ports.fit(has_services=followed_proxy(configurations) is not None)

    def _update(self, check: bool) -> None:
        """Update the modules whose input has changed; with ``check`` also those whose rules somebody has changed."""
        started = time.monotonic()
        renew_limit()
        if self._store.queued:
            self._statistics.queued(self._store.queued)
        compare = is_loading = False
        try:
            with locked(self._state_dir, FOLLOW, while_waiting=self._loop.while_waiting) as previous_lock_time:
                compare = previous_lock_time not in (0, self._lock_time)
                self._lock_time = lock_time(self._state_dir)
                finish_confirmation(self._state_dir)
                configurations = self._configurations()
                self._watch(configurations)
                self._forget_other_modules()
                is_loading = not self._store.is_complete(self._kinds.get(KUBE_PROXY, ()))
                # A list that arrives after this is not in the objects that the modules get.
                waiting, unknown = self._waiting_modules(configurations)
                complete = [one for one in configurations if one not in waiting]
                if check and not compare:
                    compare = RuleChecks(self._loop).must_compare(complete, self._schedule.may_compare(started))
                objects, trigger_times = self._store.take()
                self._trigger_times += trigger_times
                # Objects that a run has replaced stay in the file, because its rollback returns to them.
                has_services = "Service" not in unknown and not is_loading and KUBE_PROXY not in self._damaged
                known = {kind: objects[kind] for kind in objects.keys() - unknown}
                if has_services:
                    self._followed.announce(configurations, known)
                self._update_modules(complete, objects, compare, check)
                if followed_proxy(complete) is None:
                    self._ports.answer_for_rules(configurations)
                if check:
                    self._repair(waiting, objects, unknown)
                if has_services:
                    self._note_objects(configurations, known)
            self._report("", "")
        except NetfilterError as error:
            self._report("", str(error))
        now = time.monotonic()
        if check:
            self._schedule.checked(now)
        self._end_update(started, now, compare, is_loading)

    def _note_objects(self, configurations: Sequence[Configuration], objects: Objects) -> None:
        if KUBE_PROXY not in self._errors:
            failed = {kind for module in self._errors for kind in self._kinds.get(module, ())} - {*KINDS[KUBE_PROXY]}
            self._followed.note(configurations, objects, failed)

    def _end_update(self, started: float, now: float, has_compared: bool, is_loading: bool) -> None:
        """Only the rules of Services decide about the health, if the node has any."""
        has_failed = bool(self._errors.keys() & {"", KUBE_PROXY} if self._kinds.get(KUBE_PROXY) else self._errors)
        for module in self._errors.keys() - {"", KUBE_PROXY}:
            if self._retry_at.get(module, 0) <= now:
                self._retry_at[module] = now + RETRY_SECONDS
        self._schedule.updated(started, now, not has_failed, has_compared)
        if self._errors:
            self._statistics.failed()
        if is_loading and self._continuity.has_kept_up and not has_failed:
            self._statistics.idle()
        elif is_loading:
            self._statistics.queued(time.time())
        elif not has_failed:
            self._statistics.updated(now - started, self._trigger_times)
            self._trigger_times = []
            write_runtime_file(FOLLOW_STARTS, {})
            self._continuity.note(bool(self._kinds.get(KUBE_PROXY)))
        elif KUBE_PROXY in self._errors and not self._statistics.healthy:
            self._continuity.note(False)
        write_runtime_file(FOLLOW_STATUS, {"updated": time.time(), "errors": self._errors,
                                           "held_back": self._store.held_back(),
                                           "waiting_for": self._store.missing(), "outdated": self._store.problems()})

    def _waiting_modules(self, configurations: Sequence[Configuration]) -> tuple[list[Configuration], set[str]]:
        """Return the modules whose rules may be newer than our objects, and the kinds whose objects are unknown."""
        missing = set(self._store.missing())
        waiting, unknown = [], missing - self._watches.resumed
        for configuration in configurations:
            kinds = self._kinds[configuration.module]
            are_replaced = self._in_force.are_replaced(configuration, kinds)
            if are_replaced:
                unknown.update(kinds)
            if are_replaced or missing.intersection(kinds):
                waiting.append(configuration)
                self._in_force.note(configuration.module, None)
                # Nothing watches these rules, so the first update with live objects must read them.
                self._updaters.pop(configuration.module, None)
        return waiting, unknown

    def _update_modules(self, configurations: Sequence[Configuration], objects: Objects, compare: bool,
                        check: bool) -> None:
        for configuration in configurations:
            module, kinds = configuration.module, self._kinds[configuration.module]
            if self._retry_at.get(module, 0) > time.monotonic():
                continue
            if check and module in self._updaters and has_own_entries(configuration.params or {}):
                self._updaters[module].forget_input()
            own = {kind: items for kind, items in objects.items() if kind in kinds}
            self._report(module, self._update_module(configuration, own, compare))
            if self._loop.stopped.is_set() and module in self._errors:
                break

    def _forget_other_modules(self) -> None:
        """Drop what is known about modules that no longer have a configuration, and report those with a damaged one."""
        for module, error in self._damaged.items():
            self._updaters.pop(module, None)
            self._in_force.note(module, None)
            self._report(module, error)
        for module in (self._updaters.keys() | self._errors.keys()) - {*self._kinds, *self._damaged, ""}:
            self._updaters.pop(module, None)
            self._errors.pop(module, None)
            self._retry_at.pop(module, None)
            self._in_force.note(module, None)

    def _repair(self, waiting: Sequence[Configuration], objects: Objects, unknown: set[str]) -> None:
        """Restore flushed rules of modules that wait for a list: from the objects that were followed or applied last.

        Intact rules stay, because they may be newer than these. ``unknown``: the kinds for which ours do not count.
        """
        damaged = RuleChecks(self._loop).damaged(waiting)
        for configuration in waiting:
            module, error = configuration.module, ""
            if module in damaged:
                # While the list of all Nodes is missing, the store can have only our own.
                is_unknown = unknown.intersection(self._kinds[module]) or needs_nodes(configuration.params or {})
                known = self._saved_objects(configuration) if is_unknown else objects
                error = self._update_module(configuration, known, compare=True)
            self._report(module, error)
            self._updaters.pop(module, None)

    def _update_module(self, configuration: Configuration, objects: Objects | None, compare: bool) -> str:
        """Return the error if the update failed."""
        self._in_force.note(configuration.module, None)
        updated, error = self._loop.update(configuration, objects, compare)
        if not error:
            self._in_force.note(configuration.module, objects)
        if updated and updated.health_checks is not None:
            self._ports.health_checks.update(updated.health_checks, identity_of(configuration))
        return error

    def _count_rules(self) -> dict[tuple[str, str], int]:
        updater = self._updaters.get(KUBE_PROXY)
        return updater.count_rules() if updater else {}

    def _report(self, module: str, error: str) -> None:
        self._loop.report(module, error)
        if not error:
            self._retry_at.pop(module, None)
