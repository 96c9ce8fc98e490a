# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``nodenet.pyz follow``: watch the cluster, and keep this node's rules up to date."""

from __future__ import annotations

import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from ...cluster.kinds import LOCAL_POD
from ...netfilter.errors import NetfilterError
from ...netfilter.kernel import tool_limit
from ...netfilter.kernel.iptables import LEGACY
from ...netfilter.kernel.repetition import renew_limit
from ...runtime_files import (
    FOLLOW_STARTS,
    FOLLOW_STATUS,
    FOLLOW_STOPPED,
    read_runtime_file,
    running,
    write_runtime_file,
)
from ...state_dir import APPLIED, FOLLOW, StateDir
from ..commit_confirm.confirm import finish_confirmation
from ..commit_confirm.guard import configurations_in_force
from ..followed_input import as_items
from ..healing.markers import MarkerCheck, own_table_faults
from ..healing.places import misplaced_modules
from ..last_applied import Configuration
from ..lock import LockedError, lock_time, locked
from ..own_entries import has_own_entries, needs_nodes
from .conntrack_settings import ConntrackSettings
from .continuity import Continuity
from .followed import FollowedObjects, objects_for
from .garbage import GarbageCollector
from .handover import PROXY_PORTS, PortHandover
from .health_checks import Answers, HealthChecks, answers_without_update, identity_of
from .http_messages import Respond
from .http_servers import HttpServers
from .in_force import ObjectsInForce
from .markers import with_lasting_markers
from .options import FollowOptions, read_options, split_address
from .resources import (
    KINDS,
    SERVICE_RESOURCES,
    Objects,
    can_lack_pods,
    follows_cluster,
    kinds_of,
    names_pods,
    own_node_name,
)
from .schedule import RETRY_SECONDS, Schedule
from .sharing import FollowerAnswer, FollowerState, listen, serve
from .statistics import Statistics
from .store import Store, Trigger, by_namespace
from .systemd import notify
from .updater import KUBE_PROXY, ModuleUpdater
from .watches import Watches

Log = Callable[[str], None]

#: Seconds that an update waits for a second change, and then for each further one.
_FIRST_PAUSE, _GROUP_PAUSE = 0.001, 0.02
#: The program notices within so many seconds that another run has changed the node.
_LONGEST_WAIT = 1.0
#: Seconds for which a thread that computes may delay the one that starts a tool. Python's default is 0.005.
_SWITCH_INTERVAL = 0.0002
#: The legacy tools copy a whole table several times. With huge pages (glibc 2.35), they have far fewer page faults.
_TOOL_TUNABLES = "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=33554432"


def follow(state_dir: StateDir, log: Log) -> None:
    """Follow the cluster until a signal stops the program. Raises ``NetfilterError`` if it cannot start."""
    options = read_options(state_dir)
    with running(FOLLOW):
        write_runtime_file(FOLLOW_STARTS, {"count": read_runtime_file(FOLLOW_STARTS).get("count", 0) + 1})
        _Follower(state_dir, options, log).run()


def _followed_proxy(configurations: Sequence[Configuration]) -> Configuration | None:
    """Return the configuration for the rules of Services, if it reads a cluster file."""
    return next(filter(follows_cluster, (stored for stored in configurations if stored.module == KUBE_PROXY)), None)


class _Follower:
    def __init__(self, state_dir: StateDir, options: FollowOptions, log: Log) -> None:
        self._state_dir, self._options, self._log = state_dir, options, log
        self._store = Store(options.max_service_loss_percent, log, options.loss_confirmation_period)
        self._followed = FollowedObjects(state_dir, log)
        self._continuity = Continuity(options.sync_period)
        self._in_force = ObjectsInForce(self._store)
        self._program = os.path.realpath(sys.argv[0])
        self._watches = Watches(self._store, self._followed, options.access, log)
        self._schedule = Schedule(options.min_sync_period, options.sync_period, time.monotonic())
        self._updaters: dict[str, ModuleUpdater] = {}
        self._statistics = Statistics(self._store, 2 * options.sync_period, self._count_rules)
        servers = self._servers = HttpServers(log)
        self._handover = PortHandover(servers, log, self._store.request_update, self._follows_services)
        self._handover.check()
        self._health_checks = HealthChecks(servers, lambda: self._statistics.healthy)
        #: Whether the ports are those of a follower that has the Services. None until the configurations are read.
        self._serves_as_proxy: bool | None = None
        self._stopped = threading.Event()
        #: The kinds that each module needs, and its error.
        self._kinds: dict[str, Sequence[str]] = {}
        self._errors: dict[str, str] = {}
        #: When the changes that are not applied yet happened in the cluster.
        self._trigger_times: list[Trigger] = []
        #: When this program has locked the state directory.
        self._lock_time = 0
        #: When a module of Calico may run again after its failure. The Services do not wait for it.
        self._retry_at: dict[str, float] = {}
        #: The configuration of each module's last update, and the same with the markers that this has left.
        self._left: dict[str, tuple[Configuration, Configuration]] = {}
        self._has_proxy = False
        self._conntrack = ConntrackSettings(options.conntrack, options.conntrack_timeouts, log)

    def run(self) -> None:
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, self._stop)
        tool_limit.hang_listeners.append(self._report_hang)
        garbage = GarbageCollector()
        sys.setswitchinterval(_SWITCH_INTERVAL)
        os.environ.setdefault("GLIBC_TUNABLES", _TOOL_TUNABLES)
        threading.Thread(target=self._handover.run, args=(self._stopped.wait,), daemon=True, name="handover").start()
        self._set_sysctls()
        configurations = configurations_in_force(self._state_dir)
        self._watch(configurations)
        self._answer_for_rules(configurations)
        self._share_objects()
        if not self._store.collections:
            self._log("warning: there is nothing to follow. Write Services, egress entries, or floating IPs that name "
                      "their pods, from a cluster file with the role node, with apply, or with remember: true")
        notify("READY=1")
        while not self._stopped.is_set():
            self._wait()
            self._notice_proxy()
            now = time.monotonic()
            check = self._schedule.seconds_until_check(now) <= 0 or (
                self._has_other_run() and self._schedule.seconds_until_update(now) <= 0)
            if not self._stopped.is_set() and (
                    check or self._is_pending() and self._schedule.seconds_until_update(now) <= 0):
                self._wait_for_group()
                self._update(check)
                if check:
                    self._save_objects()
                    self._set_sysctls()
                garbage.collect(may_take_long=check)
            notify("WATCHDOG=1")
            if self._is_replaced():
                self._log("another version of this program was installed. systemd starts it")
                break
        self._followed.save()
        write_runtime_file(FOLLOW_STOPPED, {"time": time.time()})
        for name in (FOLLOW_STATUS, FOLLOW_STARTS):
            write_runtime_file(name, {})
        self._log("stopped. The rules stay as they are")

    def _follows_services(self) -> bool:
        """Return whether the node has options for Services. If that is unknown, it may have them."""
        try:
            return _followed_proxy(configurations_in_force(self._state_dir)) is not None
        except NetfilterError:
            return True

    def _notice_proxy(self) -> None:
        had_proxy, self._has_proxy = self._has_proxy, self._handover.is_running
        if self._has_proxy:
            self._in_force.leave_to_proxy(KUBE_PROXY)
        if had_proxy != self._has_proxy:
            with suppress(NetfilterError):
                configurations = configurations_in_force(self._state_dir)
                # kube-proxy writes none of the rules of a follower that has only those of Calico.
                if _followed_proxy(configurations) or not any(map(follows_cluster, configurations)):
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

    def _answer_for_rules(self, configurations: Sequence[Configuration]) -> None:
        """Serve the health checks for rules that no update of this process has written, or for none."""
        proxy = _followed_proxy(configurations)
        if proxy is None:
            self._health_checks.update(Answers(), "")
        elif self._health_checks.identity != identity_of(proxy):
            followed = self._followed.read(configurations)
            try:
                answers = answers_without_update(proxy, as_items(followed) if "Service" in followed else None)
            except (NetfilterError, ValueError, KeyError) as error:
                self._log(f"warning: the health checks open with the next update: {error}")
            else:
                self._health_checks.update(answers, identity_of(proxy))

    def _stop(self, *_signal: object) -> None:
        self._stopped.set()
        tool_limit.hurry.set()
        with self._store.changed:
            self._store.changed.notify_all()

    def _give_up_if_stopped(self) -> None:
        if self._stopped.is_set():
            raise LockedError("the update is left out, because another program holds the lock")

    def _report_hang(self, error: str) -> None:
        """Show at once that a tool hangs. The update ends much later if further tools hang too."""
        self._log(f"warning: {error}")
        notify("WATCHDOG=1")
        if status := read_runtime_file(FOLLOW_STATUS):
            write_runtime_file(FOLLOW_STATUS, {**status, "errors": {**self._errors, "": error}})

    def _fit_ports(self, has_services: bool) -> None:
        """Serve health and metrics. A load balancer takes an answer on kube-proxy's port for working Services."""
        if has_services != self._serves_as_proxy:
            self._serves_as_proxy = has_services
            self._serve(self._options.healthz_bind_address, self._statistics.health)
            self._serve(self._options.metrics_bind_address, self._statistics.metrics)

    def _serve(self, address: str, respond: Respond) -> None:
        if not address:
            return
        try:
            host, port = split_address(address)
        except ValueError as error:
            self._log(f"warning: {error}")
            return
        if port in PROXY_PORTS and not self._serves_as_proxy:
            self._servers.close(host, port)
        else:
            self._servers.open(host, port, respond, address, is_proxy_port=port in PROXY_PORTS)

    def _set_sysctls(self) -> None:
        with suppress(NetfilterError):
            proxy = _followed_proxy(configurations_in_force(self._state_dir))
            # Without options for Services, the configuration of a running kube-proxy is unknown, and its values stay.
            if proxy or not self._handover.is_running:
                self._conntrack.apply(proxy.params or {} if proxy else {})

    def _has_other_run(self) -> bool:
        """Return whether another program of the collection may have written rules since the last update."""
        return lock_time(self._state_dir) not in (0, self._lock_time)

    def _is_pending(self) -> bool:
        """Return whether there are changes to apply, and at least one module has all objects that it needs."""
        must_retry = any(self._retry_at.get(module, 0) <= time.monotonic() for module in self._errors)
        return bool(self._store.queued or must_retry) and any(map(self._store.is_complete, self._kinds.values()))

    def _wait(self) -> None:
        """Wait until an update or a check is due. Without pending changes, the first change ends this."""
        now = time.monotonic()
        seconds = min(_LONGEST_WAIT, self._schedule.seconds_until_check(now))
        with self._store.changed:
            pending = self._is_pending()
            if pending:
                seconds = min(seconds, self._schedule.seconds_until_update(now))
            if seconds > 0:
                self._store.changed.wait_for(lambda: self._stopped.is_set() or not pending and self._is_pending()
                                             or self._has_proxy != self._handover.is_running, seconds)

    def _wait_for_group(self) -> None:
        """Wait until no more changes arrive, at most ``min_sync_period``: many objects often change at once."""
        end, count, pause = time.monotonic() + self._options.min_sync_period, -1, _FIRST_PAUSE
        while count != self._store.changes and time.monotonic() < end:
            count = self._store.changes
            self._stopped.wait(pause)
            pause = _GROUP_PAUSE

    def _watch(self, configurations: Sequence[Configuration]) -> None:
        """Watch all resources that the configurations need."""
        self._store.node_name = own_node_name(configurations)
        self._watches.fit(configurations)
        self._kinds = {one.module: self._usable_kinds(one) for one in configurations}
        for one in configurations:
            if one.module == KUBE_PROXY and one.params:
                self._statistics.answer_as(str(one.params.get("mode")), str(one.params.get("layout")))
        self._fit_ports(has_services=_followed_proxy(configurations) is not None)

    def _usable_kinds(self, configuration: Configuration) -> Sequence[str]:
        """Return the kinds that a module gets. Without the right to read Pods, it can still follow the Nodes."""
        never_had_pods = LOCAL_POD in self._store.missing() and LOCAL_POD not in self._watches.resumed
        if never_had_pods and LOCAL_POD in self._store.problems() and can_lack_pods(configuration):
            return [kind for kind in kinds_of(configuration) if kind != LOCAL_POD]
        return kinds_of(configuration)

    def _update(self, check: bool) -> None:
        """Update the modules whose input has changed; with ``check`` also those whose rules somebody has changed."""
        started = time.monotonic()
        renew_limit()
        if self._store.queued:
            self._statistics.queued(self._store.queued)
        compare = is_loading = False
        try:
            with locked(self._state_dir, FOLLOW, while_waiting=self._give_up_if_stopped) as previous_lock_time:
                compare = previous_lock_time not in (0, self._lock_time)
                self._lock_time = lock_time(self._state_dir)
                finish_confirmation(self._state_dir)
                configurations = configurations_in_force(self._state_dir)
                self._watch(configurations)
                self._forget_other_modules()
                is_loading = not self._store.is_complete(self._kinds.get(KUBE_PROXY, ()))
                # A list that arrives after this is not in the objects that the modules get.
                waiting, unknown = self._waiting_modules(configurations)
                complete = [one for one in configurations if one not in waiting]
                compare = compare or check and self._must_compare(complete, started)
                objects, trigger_times = self._store.take()
                self._trigger_times += trigger_times
                # Objects that a run has replaced stay in the file, because its rollback returns to them.
                has_services = "Service" not in unknown and not is_loading
                known = {kind: objects[kind] for kind in objects.keys() - unknown}
                if has_services:
                    self._followed.announce(configurations, known)
                self._update_modules(complete, objects, compare, check)
                if _followed_proxy(complete) is None:
                    self._answer_for_rules(configurations)
                if check:
                    self._repair(waiting, objects, unknown, configurations)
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
            has_live_pods = LOCAL_POD in kinds and LOCAL_POD not in self._store.problems()
            own = {kind: items for kind, items in objects.items() if kind in kinds}
            self._report(module, self._update_module(configuration, own, compare, has_live_pods))
            if self._stopped.is_set() and module in self._errors:
                break

    def _forget_other_modules(self) -> None:
        """Drop what is known about modules that no longer have a configuration, as after a rollback."""
        for module in (self._updaters.keys() | self._errors.keys()) - self._kinds.keys() - {""}:
            self._updaters.pop(module, None)
            self._errors.pop(module, None)
            self._retry_at.pop(module, None)
            self._in_force.note(module, None)

    def _repair(self, waiting: Sequence[Configuration], objects: Objects, unknown: set[str],
                configurations: Sequence[Configuration]) -> None:
        """Restore flushed rules of modules that wait for a list: from the objects that were followed or applied last.

        Intact rules stay, because they may be newer than these. ``unknown``: the kinds for which ours do not count.
        """
        check = MarkerCheck()
        flushed = self._flushed([with_lasting_markers(one) for one in waiting], check)
        flushed += [one.module for one in waiting if self._has_own_table_faults(one)]
        flushed += self._misplaced([one for one in waiting if one.module not in flushed], check, is_waiting=True)
        for one in waiting:
            known: Objects | None = objects
            # While the list of all Nodes is missing, the store can have only our own.
            is_unknown = unknown.intersection(self._kinds[one.module]) or needs_nodes(one.params or {})
            if one.module in flushed and is_unknown:
                saved = objects_for(one, self._followed.read(configurations))
                known = by_namespace(saved) if saved else None
            self._report(one.module, self._update_module(one, known, True) if one.module in flushed else "")
            self._updaters.pop(one.module, None)

    def _has_own_table_faults(self, configuration: Configuration) -> bool:
        """Make the checks that healing would make, and log what they find."""
        updated, left = self._left.get(configuration.module, (None, configuration))
        faults = own_table_faults(left if updated == configuration else configuration)
        for fault in faults:
            self._log(f"{configuration.module}: {fault}")
        return bool(faults)

    def _update_module(self, configuration: Configuration, objects: Objects | None, compare: bool,
                       has_live_pods: bool = False) -> str:
        """Return the error if the update failed."""
        module = configuration.module
        updater = self._updaters.setdefault(module, ModuleUpdater(self._state_dir, module, self._log))
        self._in_force.note(module, None)
        try:
            updated = updater.update(configuration, objects, compare, has_live_pods)
        except (NetfilterError, ValueError) as error:
            return f"NOT updated: {error}"
        except KeyError as error:
            return f"NOT updated: the last-applied configuration lacks the option {error}. Apply it again"
        self._in_force.note(module, objects)
        if updated is None:
            return ""
        self._left[module] = configuration, configuration._replace(markers=updated.markers)
        if updated.summary:
            self._log(f"{module}: {updated.summary} in {updated.seconds:.2f} s")
        if updated.health_checks is not None:
            self._health_checks.update(updated.health_checks, identity_of(configuration))
        return ""

    def _must_compare(self, configurations: Sequence[Configuration], now: float) -> bool:
        """Return whether all rules must be read from the kernel, because they may not be those of the last update."""
        check = MarkerCheck()
        if self._updaters and all(one.is_untouched() for one in self._updaters.values()):
            # The fingerprint of the legacy backend does not show that a rule has moved.
            return bool(self._misplaced([one for one in configurations if LEGACY in one.backends().values()], check))
        # A floating IP has no rule while its pod is elsewhere.
        expected = [with_lasting_markers(one) if names_pods(one) else one for one in configurations]
        return bool(self._flushed(expected, check) or self._misplaced(configurations, check)
                    or self._schedule.may_compare(now))

    def _misplaced(self, configurations: Sequence[Configuration], check: MarkerCheck,
                   is_waiting: bool = False) -> list[str]:
        """Return the modules with a jump that must move, and log these. No comparison covers those that wait."""
        return [one.module for one in misplaced_modules(self._state_dir, configurations, check, self._log, is_waiting)]

    def _flushed(self, configurations: Sequence[Configuration], check: MarkerCheck) -> list[str]:
        """Return the modules whose marker rules are missing, and log these."""
        flushed = []
        for one in configurations:
            for text in check.missing(one.markers or {}, self._state_dir.file(APPLIED, one.module + ".json")):
                self._log(f"{one.module}: missing: {text}")
                flushed.append(one.module)
        return flushed

    def _report(self, module: str, error: str) -> None:
        """Log an error of a module, and its end, once."""
        if error != self._errors.get(module, ""):
            self._log(f"{module}: {error or 'updated again'}".lstrip(": "))
        if error:
            self._errors[module] = error
        else:
            self._retry_at.pop(module, None)
            self._errors.pop(module, None)

    def _count_rules(self) -> dict[tuple[str, str], int]:
        updater = self._updaters.get(KUBE_PROXY)
        return updater.count_rules() if updater else {}
