# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``nodenet.pyz follow``: wait for changes of the cluster and of the node's pods, and keep its rules up to date.

One loop serves two sources of events. ``cluster_source.py`` needs the credentials that the role ``follow`` installs.
``pod_source.py`` needs nothing, and runs alone while no follower of the cluster does.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel import tool_limit
from ...netfilter.kernel.process import start_again
from ...netfilter.nftables.own_table import EGRESS_MODULE, FLOATING_IP_MODULE, INGRESS_MODULE
from ...runtime_files import FOLLOW_PODS, FOLLOW_STARTS, is_running, read_runtime_file, running, write_runtime_file
from ...state_dir import FOLLOW, StateDir
from .. import pod_unit
from ..commit_confirm.guard import is_unfinished
from ..pod_entries import has_lasting_work, needs_follower
from .closing import close_sockets_in_background
from .held_addresses import address_holder
from .kept_module import KeptModule
from .loop import EventSource, Log, Loop
from .pod_source import PodSource
from .saved_objects import SavedObjects
from .systemd import notify
from .table_watch import TableWatch

#: The program notices within so many seconds that another run has changed the node.
_LONGEST_WAIT = 1.0
#: Seconds for which a thread that computes may delay the one that starts a tool. Python's default is 0.005.
_SWITCH_INTERVAL = 0.0002
#: The legacy tools copy a whole table several times. With huge pages (glibc 2.35), they have far fewer page faults.
_TOOL_TUNABLES = "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=33554432"
#: On a busy node, the rules of a pod must still come before its first process.
_POD_NICENESS = -10
#: After a flush, the filter returns before the floating IPs that it protects.
_KEPT = (INGRESS_MODULE, FLOATING_IP_MODULE, EGRESS_MODULE)


def follow(state_dir: StateDir, log: Log) -> None:
    """Follow the cluster and the pods until a signal stops the program. Raises ``NetfilterError`` at the start."""
    try:
        _follow_cluster(state_dir, log)
    finally:
        _leave_pods_to_service(state_dir, log)


def _leave_pods_to_service(state_dir: StateDir, log: Log) -> None:
    """Start the service for pods, because this program may stay stopped."""
    try:
        if pod_unit.is_missing(state_dir):
            pod_unit.start(state_dir)
    except NetfilterError as error:
        log(f"the service for pods does not take over: {error}")


def _follow_cluster(state_dir: StateDir, log: Log) -> None:
    # The pods alone need no client of the API.
    from .cluster_source import ClusterSource
    from .options import read_options

    options, loop = read_options(state_dir), Loop(state_dir, log)
    with running(FOLLOW):
        write_runtime_file(FOLLOW_STARTS, {"count": read_runtime_file(FOLLOW_STARTS).get("count", 0) + 1})
        cluster = ClusterSource(loop, options)
        loop.independent = _sources_of_node(loop, [KeptModule(loop, name, cluster.objects_of) for name in _KEPT])
        if _run(loop, [*loop.independent, cluster], lambda: True):
            log("another version of this program was installed. systemd starts it")
    log("stopped. The rules stay as they are")


def follow_pods(state_dir: StateDir, log: Log) -> None:
    """Follow only the pods, until ``needs_follower`` is false, or the follower of the cluster runs.

    After a signal, it raises ``SystemExit`` with a status for which systemd starts it again.
    """
    if is_running(FOLLOW):
        return
    with suppress(OSError):
        os.setpriority(os.PRIO_PROCESS, 0, _POD_NICENESS)
    loop = Loop(state_dir, log)
    saved = SavedObjects(state_dir, log)
    modules = [KeptModule(loop, name, saved.objects_of) for name in _KEPT]

    def is_needed() -> bool:
        has_entries = any(module.configuration or module.may_have_other_configuration() for module in modules)
        # A rollback can bring the entries back.
        return not is_running(FOLLOW) and (has_entries or has_lasting_work(state_dir) or is_unfinished(state_dir))

    with running(FOLLOW_PODS):
        is_replaced = _run(loop, _sources_of_node(loop, modules), is_needed)
    if loop.stopped.is_set():
        raise SystemExit(pod_unit.SIGNAL_STATUS)
    # A run that has just added an entry may have seen this process, and so has started none.
    if (is_replaced or needs_follower(state_dir)) and os.path.exists(sys.argv[0]) and not is_running(FOLLOW):
        start_again()


def _sources_of_node(loop: Loop, modules: Sequence[KeptModule]) -> list[EventSource]:
    """Return the sources that need no cluster."""
    holder = address_holder(loop)
    return [*(TableWatch(loop, module) for module in modules), PodSource(loop, modules, holder.look_soon), holder]


def _run(loop: Loop, sources: Sequence[EventSource], is_needed: Callable[[], bool]) -> bool:
    """Serve the sources. Return True if the loop has ended because another version of the program was installed."""
    def stop(*_signal: object) -> None:
        loop.stopped.set()
        tool_limit.hurry.set()
        with loop.changed:
            loop.changed.notify_all()

    program = os.path.realpath(sys.argv[0])
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, stop)
    sys.setswitchinterval(_SWITCH_INTERVAL)
    os.environ.setdefault("GLIBC_TUNABLES", _TOOL_TUNABLES)
    close_sockets_in_background()
    for source in sources:
        source.start()
    notify("READY=1")
    while not loop.stopped.is_set() and is_needed() and program == os.path.realpath(sys.argv[0]):
        _wait(loop, sources)
        # The follower of the cluster may have started during the wait, and has newer objects.
        if not is_needed():
            break
        for source in sources:
            if not loop.stopped.is_set():
                source.step()
        notify("WATCHDOG=1")
    for source in sources:
        source.stop()
    return program != os.path.realpath(sys.argv[0])


def _wait(loop: Loop, sources: Sequence[EventSource]) -> None:
    # The watches of the table wake up at that moment anyway.
    end = (time.monotonic() // _LONGEST_WAIT + 1) * _LONGEST_WAIT
    with loop.changed:
        while not loop.stopped.is_set() and time.monotonic() < end:
            seconds = min(end - time.monotonic(), *(source.seconds_until_due() for source in sources))
            if seconds <= 0:
                return
            loop.changed.wait(seconds)
