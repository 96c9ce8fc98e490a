# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the service ``nodenet-pods`` running on a node whose entries need it. It ends by itself with the last of them.

Each command that can add such an entry calls this: a task, a role's write, a rollback, and the restore at boot, which
comes before the kubelet. Healing starts a service that is gone.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress

from ..netfilter.errors import NetfilterError
from ..runtime_files import FOLLOW_PODS, POD_UNIT, PODS_STATUS, has_run, is_running, read_runtime_file
from ..state_dir import FOLLOW, LOG, StateDir
from . import pod_unit
from .commit_confirm.guard import is_unfinished
from .lock import locked
from .pod_entries import has_pod_follower, needs_follower

#: Seconds to wait for the first update of the service, for its end, and for its return after a signal or an upgrade.
_START_TIME, _END_TIME, _RESTART_TIME = 30.0, 3.0, 3.0
_RETRY_SECONDS = 0.02
_CONSEQUENCE = "the entries do not follow their pods, and a flush is not undone, except by healing"


def follow_pods_if_needed(path: str, warn: Callable[[str], None]) -> None:
    """Start the service if it is needed, or wait for its end. Do not hold the lock of the state directory ``path``."""
    if is_running(FOLLOW):
        return
    try:
        state_dir = StateDir(path)
        is_needed = needs_follower(state_dir)
    except NetfilterError:
        # The command reports a damaged state directory, if it reads that file.
        return
    if not is_needed:
        _wait(lambda: not is_running(FOLLOW_PODS) or is_unfinished(state_dir), _END_TIME)
        return
    try:
        _install_own_code(state_dir)
        if pod_unit.is_missing(state_dir):
            _start(state_dir)
    except NetfilterError as error:
        warn(f"{_CONSEQUENCE}: {error}")


def start_if_missing(state_dir: StateDir, log: Callable[[str], None]) -> bool:
    """Start the installed agent as the service, if that is gone. Return False if it cannot be started.

    This is for healing, which must not hold the lock, and which reports a damaged state directory itself.
    """
    if not _is_missing(state_dir):
        return True
    try:
        _start(state_dir)
    except NetfilterError as error:
        log(f"{_CONSEQUENCE}: {error}")
        return False
    log(f"{POD_UNIT} did not run, and was started")
    return True


def stays_missing(path: str) -> bool:
    """Return whether a write would start the service for the entries that the node has now.

    One that is just restarting is no change.
    """
    with suppress(NetfilterError):
        if _is_missing(StateDir(path)):
            return not (has_run(FOLLOW_PODS) and _wait(has_pod_follower, _RESTART_TIME))
    return False


def _is_missing(state_dir: StateDir) -> bool:
    with suppress(NetfilterError):
        return pod_unit.is_missing(state_dir)
    return False


def _install_own_code(state_dir: StateDir) -> None:
    """A service with other code could bring back other rules. One that runs restarts itself."""
    from .installation import install, is_installed

    # Code that does not run from its archive has no agent to install.
    sha256 = getattr(__spec__.loader, "sha256", "")
    if sha256 and not is_installed(state_dir, sha256):
        with locked(state_dir, "module node_agent"):
            install(state_dir, None, sha256)


def _start(state_dir: StateDir) -> None:
    try:
        pod_unit.start(state_dir)
    except NetfilterError:
        # The unit exists while systemd waits to start it again, and for a moment after its end.
        if not _wait(has_pod_follower, _RESTART_TIME):
            pod_unit.start(state_dir)
    if not _wait(lambda: bool(read_runtime_file(PODS_STATUS)) or is_running(FOLLOW), _START_TIME):
        raise NetfilterError(f"{POD_UNIT} has not started within {_START_TIME:g} seconds. Read its journal, or "
                             f"without systemd {state_dir.file(LOG)}")


def _wait(condition: Callable[[], bool], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(_RETRY_SECONDS)
    return True
