# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Installs, starts, stops and removes systemd units."""

from __future__ import annotations

import contextlib
import os
import shlex
from collections.abc import Collection, Sequence

from ..netfilter.errors import SilentToolError, ToolError, ToolTimeoutError
from ..netfilter.kernel.process import find_tool, run_tool
from ..state_dir import read_text
from .changes import SystemChanges
from .end_state import ItemKind
from .system_change import UNIT

#: systemctl is ended after 20 idle seconds, but systemd gives a service 90 to start or stop. A new call waits for the
#: same job.
_CALLS = 6
#: What a review says about a unit, by the command of systemctl.
_LISTED = {"enable": "enabled", "disable": "disabled", "start": "started", "restart": "started", "stop": "stopped"}
_RUNNING = ("active", "activating", "reloading")
_ENABLED, _STARTED = "enabled", "running"


def service_manager() -> str:
    """Return the name of the program that manages the services of this node."""
    first_process = (read_text("/proc/1/comm") or "init").strip()
    # Any manager can have these names.
    if (first_process == "init" or first_process.endswith("sh")) and os.path.isdir("/run/systemd/system"):
        return "systemd"
    return first_process


class SystemdUnits:
    """The units in one directory. The methods do only what is needed, and raise ``NetfilterError``."""

    def __init__(self, directory: str, changes: SystemChanges) -> None:
        self._directory, self._changes = directory, changes

    def installed(self, names: Sequence[str]) -> list[str]:
        """Return those of these units that have a file."""
        return [name for name in names if os.path.lexists(self._path(name))]

    def write(self, name: str, text: str) -> bool:
        """Write the file of a unit, and return whether it has changed."""
        return self._changes.write_own_file(self._path(name), text, is_unit=True)

    def enable(self, name: str) -> None:
        """Let a unit start at boot."""
        present = state_at_boot(name)
        self._changes.leaves(ItemKind.UNIT_AT_BOOT, self._path(name), _ENABLED, present)
        if present != _ENABLED:
            self.change("enable", name)

    def start(self, name: str, again: bool = False) -> None:
        """Start a unit. ``again``: also if it runs, because its file has changed."""
        present = "outdated" if again else state_now(name)
        self._changes.leaves(ItemKind.UNIT_NOW, self._path(name), _STARTED, present)
        if present != _STARTED:
            self.change("restart" if again else "start", name)

    def stop(self, name: str) -> None:
        """Stop a unit, and wait until it has ended."""
        if _active_state(name) in (*_RUNNING, "deactivating"):
            self.change("stop", name)

    def remove(self, names: Sequence[str]) -> None:
        """Stop, disable and delete those of these units that are installed."""
        installed = self.installed(names)
        for name in installed:
            self.stop(name)
            if _is_enabled(name):
                self.change("disable", name)
        # Healing fails if the agent is removed while it runs. systemd lists a failed unit even without its file.
        if installed:
            self.change("reset-failed", "nodenet-*")
        for name in names:
            self._changes.remove_file(self._path(name), is_unit=True)
        if installed:
            self.change("daemon-reload")

    def change(self, *arguments: str) -> None:
        """Run a command of systemctl that changes something."""
        self._changes.describe(f"systemctl {' '.join(arguments)}")
        if arguments[0] in _LISTED:
            self._changes.list_change(UNIT, arguments[1], _LISTED[arguments[0]])
        if self._changes.check_mode:
            return
        for _call in range(_CALLS - 1):
            with contextlib.suppress(ToolTimeoutError):
                _systemctl(*arguments)
                return
        _systemctl(*arguments)

    def _path(self, name: str) -> str:
        return os.path.join(self._directory, name)


def state_at_boot(name: str) -> str:
    """Return the value of ``ItemKind.UNIT_AT_BOOT``. Raises ``NetfilterError``."""
    return _ENABLED if _is_enabled(name) else "disabled"


def state_now(name: str) -> str:
    """Return the value of ``ItemKind.UNIT_NOW``. Raises ``NetfilterError``."""
    return _STARTED if _active_state(name) in _RUNNING else "stopped"


def show_units(names: Collection[str], properties: Sequence[str]) -> list[dict[str, list[str]]]:
    """Return the words of some properties for each unit. Raises ``NetfilterError``."""
    text = _systemctl("show", f"--property={','.join(properties)}", "--", *names)
    units = [dict(line.partition("=")[::2] for line in block.splitlines()) for block in text.split("\n\n")]
    # systemctl quotes a name with an escaped character.
    return [{key: shlex.split(value) if '"' in value else value.split() for key, value in unit.items()}
            for unit in units]


def _is_enabled(name: str) -> bool:
    try:
        return _systemctl("is-enabled", name).strip() == "enabled"
    except ToolError as error:
        # The exit code is the answer, unless the command has not run or not ended.
        if error.rc is None:
            raise
        return False


def _active_state(name: str) -> str:
    lines = _systemctl("show", "--property=ActiveState", name).splitlines()
    if not lines:
        raise SilentToolError(["systemctl", "show", name], "the state of the unit")
    return next((line.partition("=")[2] for line in lines if line.startswith("ActiveState=")), "")


def _systemctl(*arguments: str) -> str:
    return run_tool([find_tool("systemctl") or "systemctl", *arguments]).stdout
