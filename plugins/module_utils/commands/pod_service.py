# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Starts ``nodenet.pyz follow --pods`` on a node whose entries need it. It ends by itself with the last of them.

Each command that can add such an entry calls this: a task, a role's write, a rollback, and the restore at boot, which
comes before the kubelet. So the service is a transient unit, and there is no file to install or to roll back.
"""

from __future__ import annotations

import time
from collections.abc import Callable

from ..agent.commit_confirm.guard import is_unfinished
from ..agent.commit_confirm.timer import start_service
from ..agent.installed_agent import agent_path, reads_current_formats
from ..agent.lock import locked
from ..agent.pod_entries import needs_follower
from ..netfilter.errors import NetfilterError
from ..reconcile.owner import is_followed_node
from ..runtime_files import FOLLOW_PODS, POD_UNIT, PODS_STATUS, is_running, read_runtime_file, write_runtime_file
from ..state_dir import LOG, StateDir
from .node_agent import install, is_installed

#: Only the program gets SIGTERM, so that a command that writes rules can finish. A tool that hangs is ended first.
#: The weight lets it overtake the container runtime on a busy node.
_PROPERTIES = ("Description=Let entries follow the pods of this node, and keep its ingress filter",
               "Restart=on-failure", "RestartSec=2", "KillMode=mixed", "WatchdogSec=120",
               "OOMScoreAdjust=-900", "CPUWeight=1000")
#: Seconds to wait for the first update of the service, and for its end.
_START_TIME, _END_TIME = 30.0, 3.0
_RETRY_SECONDS = 0.02


def follow_pods_if_needed(path: str, warn: Callable[[str], None]) -> None:
    """Start the service if it is needed, or wait for its end. Do not hold the lock of the state directory ``path``."""
    try:
        state_dir = StateDir(path)
        if is_followed_node(state_dir):
            return
        is_needed = needs_follower(state_dir)
    except NetfilterError:
        # The command reports a damaged state directory, if it reads that file.
        return
    if not is_needed:
        _wait(lambda: not is_running(FOLLOW_PODS) or is_unfinished(state_dir), _END_TIME)
        return
    try:
        _install_own_code(state_dir)
        if not is_running(FOLLOW_PODS) and reads_current_formats(agent_path(state_dir)):
            _start(state_dir)
    except NetfilterError as error:
        warn(f"the entries do not follow their pods, and a flush is not undone, except by healing: {error}")


def _install_own_code(state_dir: StateDir) -> None:
    """A service with other code could bring back other rules. One that runs restarts itself."""
    # Code that does not run from its archive has no agent to install.
    sha256 = getattr(__spec__.loader, "sha256", "")
    if sha256 and not is_installed(state_dir, sha256):
        with locked(state_dir, "module node_agent"):
            install(state_dir, None, sha256)


def _start(state_dir: StateDir) -> None:
    agent = agent_path(state_dir)
    write_runtime_file(PODS_STATUS, {})
    try:
        start_service(state_dir, POD_UNIT, _PROPERTIES, [agent, "--state-dir", state_dir.path, "follow", "--pods"])
    except NetfilterError:
        # The unit exists while systemd waits to start it again.
        if not _wait(lambda: is_running(FOLLOW_PODS), _END_TIME):
            raise
    if not _wait(lambda: bool(read_runtime_file(PODS_STATUS)), _START_TIME):
        raise NetfilterError(f"{POD_UNIT} has not started within {_START_TIME:g} seconds. Read its journal, or "
                             f"without systemd {state_dir.file(LOG)}")


def _wait(condition: Callable[[], bool], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(_RETRY_SECONDS)
    return True
