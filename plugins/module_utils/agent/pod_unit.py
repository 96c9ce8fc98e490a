# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Starts ``nodenet.pyz follow --pods``, the service that does the follower's work for pods while that does not run.

The service is a transient unit, so there is no file to install or to roll back. It belongs to no other unit, and
outlives the one that has started it.
"""

from __future__ import annotations

from ..runtime_files import POD_UNIT, PODS_STATUS, write_runtime_file
from ..state_dir import StateDir
from .pod_entries import has_pod_follower, needs_follower

#: The exit status after a signal. The service ends with 0 only if it is no longer needed.
SIGNAL_STATUS = 3
_PROPERTIES = (
    "Description=Let entries follow the pods of this node, and keep its ingress filter",
    # Python ends with 2 if the node agent was removed. systemd restarts no unit that it has stopped itself.
    "Restart=always", "RestartPreventExitStatus=0 2", f"SuccessExitStatus={SIGNAL_STATUS}", "RestartSec=500ms",
    "StartLimitIntervalSec=0",
    # Only the program gets SIGTERM, so that a command that writes rules can finish. A tool that hangs is ended first.
    "KillMode=mixed", "WatchdogSec=120",
    # The weight lets it overtake the container runtime on a busy node.
    "OOMScoreAdjust=-900", "CPUWeight=1000")


def is_missing(state_dir: StateDir) -> bool:
    """Return whether the node needs the service, and has an agent that can be it. Raises ``StateError``."""
    if has_pod_follower() or not needs_follower(state_dir):
        return False
    # Healing asks this every 30 seconds, and rarely gets here.
    from .installed_agent import agent_path, reads_current_formats

    return reads_current_formats(agent_path(state_dir))


def start(state_dir: StateDir) -> None:
    """Start the service, and do not wait for it. Raises ``NetfilterError``, also if the unit still exists."""
    from .commit_confirm.timer import start_service
    from .installed_agent import agent_path

    write_runtime_file(PODS_STATUS, {})
    start_service(state_dir, POD_UNIT, _PROPERTIES,
                  [agent_path(state_dir), "--state-dir", state_dir.path, "follow", "--pods"])
