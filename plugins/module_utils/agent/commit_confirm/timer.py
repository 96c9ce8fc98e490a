# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The timer that rolls a node back at the deadline of its guard: a systemd timer, or a process without systemd.

Neither is a child of the run that starts it. So the rollback also happens if the run, the connection or the controller
has died.
"""

from __future__ import annotations

import base64
import contextlib
import math
import os
import shlex
import sys
import time
from collections.abc import Sequence

from ...netfilter.errors import NetfilterError, ToolError, ToolTimeoutError
from ...netfilter.kernel.process import find_tool, run_tool, start_detached
from ...state_dir import AGENT, LOG, StateDir, read_text, write_atomically
from ...stored.format import StateError
from ..launcher import UNIT_LAUNCHER
from .guard import ARMED, ArmedGuard

SYSTEMD = "systemd"
PROCESS = "process"

_UNITS = "/etc/systemd/system"
_BOOT_UNIT = "nodenet-guard.service"
_WANTS = "multi-user.target.wants"
#: Seconds between two looks at a unit that runs.
_POLL_SECONDS = 0.1

_BOOT_UNIT_TEXT = """\
# Written by metal.nodenet.commit_guard. This unit exists only while a guard is armed.
[Unit]
Description=Roll back an unconfirmed change of the node's iptables rules
ConditionPathExists={armed}
RequiresMountsFor={state_dir}
# After all services that may flush or load rules at boot.
After=network-pre.target firewalld.service ufw.service nftables.service netfilter-persistent.service iptables.service
Before=kubelet.service
Before=k3s.service k3s-agent.service k3s-node.service
Before=rke2-server.service rke2-agent.service k0scontroller.service k0sworker.service
Before=snap.microk8s.daemon-kubelite.service

[Service]
Type=oneshot
SyslogIdentifier=nodenet
ExecStart=/usr/bin/env {launcher} {python} {agent} --state-dir {state_dir} restore

[Install]
WantedBy=multi-user.target
"""


class AgentRunError(NetfilterError):
    """The agent could not be started, or has not ended in time."""


def available_timer() -> str:
    """Return ``systemd`` if it runs on this node and in this network namespace, otherwise ``process``."""
    try:
        same_namespace = os.stat("/proc/self/ns/net").st_ino == os.stat("/proc/1/ns/net").st_ino
    except OSError:
        return PROCESS
    if same_namespace and os.path.isdir("/run/systemd/system") and find_tool("systemd-run"):
        return SYSTEMD
    return PROCESS


def start(state_dir: StateDir, armed: ArmedGuard) -> None:
    """Have the node agent roll back at the deadline. Raises ``NetfilterError``."""
    argv = [own_python(), armed.agent, "--state-dir", state_dir.path, "roll-back", "--run", armed.run_id]
    if armed.timer == SYSTEMD:
        _write_boot_unit(state_dir, armed.agent)
        remaining = max(armed.remaining, 0)
        # The second trigger never comes earlier. It remains if systemd drops one whose time passes during a reload.
        options = [f"--on-startup={_seconds_after_startup(remaining)}", f"--on-active={math.ceil(remaining)}",
                   "--timer-property=AccuracySec=1s", "--property=Restart=on-failure", "--property=RestartSec=5s"]
        _start_unit(_unit(armed.run_id), options, f'exec {UNIT_LAUNCHER} "$@"\n', argv)
    else:
        start_detached([*argv, "--deadline", repr(armed.deadline)], state_dir.file(LOG))


def start_service(state_dir: StateDir, unit: str, properties: Sequence[str], arguments: Sequence[str]) -> None:
    """Start the interpreter as a timer would, and leave it running. Raises ``NetfilterError``."""
    argv = [own_python(), *arguments]
    if available_timer() == SYSTEMD:
        _start_unit(unit, [f"--property={text}" for text in properties], f'exec {UNIT_LAUNCHER} "$@"\n', argv)
    else:
        start_detached(argv, state_dir.file(LOG))


def run_now(state_dir: StateDir, timer: str, arguments: Sequence[str], seconds: float, python: str = "") -> str:
    """Start the agent as a timer would, wait for its end, and return its output and messages.

    ``arguments``: those of the interpreter. ``python``: the command of an interpreter to use in any case.
    Raises ``AgentRunError``, and ``StateError`` if the state directory cannot be written.
    """
    argv = [*(python.split() or [own_python()]), *arguments]
    if timer == SYSTEMD:
        return _run_as_unit(state_dir, "" if python else UNIT_LAUNCHER, argv, seconds)
    try:
        done = run_tool(argv, limit=seconds)
    except ToolError as error:
        if error.stderr and not isinstance(error, ToolTimeoutError):
            return error.stderr
        raise AgentRunError(str(error)) from None
    return f"{done.stderr}\n{done.stdout}"


def _run_as_unit(state_dir: StateDir, launcher: str, argv: Sequence[str], seconds: float) -> str:
    """Return the output of a transient service. The options ``--wait`` and ``--pipe`` would need D-Bus."""
    name = f"check-{os.urandom(6).hex()}"
    # The next installation of an agent removes a file with this prefix if this process is killed.
    unit, output = _unit(name), (AGENT, f".new-{name}")
    state_dir.write(b"", *output)
    try:
        _start_unit(unit, [f"--property=RuntimeMaxSec={math.ceil(seconds) + 10}", "--property=TimeoutStopSec=5s"],
                    f'exec {launcher} "$@" >>{shlex.quote(state_dir.file(*output))} 2>&1\n', argv)
        _wait_for_end(unit, seconds)
        text = read_text(state_dir.file(*output))
    except ToolError as error:
        raise AgentRunError(str(error)) from None
    finally:
        with contextlib.suppress(StateError):
            state_dir.remove(*output)
    if not text:
        raise AgentRunError(f"it has not started, was killed, or cannot write to {state_dir.path}. Read the output of "
                            f"journalctl -u {unit}")
    return text


def _wait_for_end(unit: str, seconds: float) -> None:
    """Wait until a service has ended. Raises ``ToolError``, and ``AgentRunError`` after it has killed the service."""
    systemctl, deadline = find_tool("systemctl") or "systemctl", time.monotonic() + seconds
    while run_tool([systemctl, "show", "--property=ActiveState", "--value", unit]).stdout.strip() in (
            "activating", "active"):
        if time.monotonic() >= deadline:
            with contextlib.suppress(ToolError):
                run_tool([systemctl, "kill", "--signal=KILL", unit])
            raise AgentRunError(f"it has not ended within {seconds:.0f} seconds")
        time.sleep(_POLL_SECONDS)


def _start_unit(unit: str, options: Sequence[str], script: str, argv: Sequence[str]) -> None:
    """Create a transient service that runs a shell script with these arguments. Raises ``ToolError``."""
    # After a reload, systemd 252 has a backslash before each $ and ; in the command of a transient unit.
    encoded = base64.b64encode(os.fsencode(script)).decode()
    # With SELinux, a shell that systemd starts directly gets a domain whose tools are confined.
    run_tool([find_tool("systemd-run") or "systemd-run", f"--unit={unit}", *options,
              "--property=SyslogIdentifier=nodenet", "--collect", f"--property=StandardInputData={encoded}",
              "/usr/bin/env", "/bin/sh", "-s", *argv])


def stop(state_dir: StateDir, timer: str, run_id: str) -> None:
    """Remove the systemd timer and the boot unit. A process ends by itself when the guard is no longer armed."""
    if timer != SYSTEMD:
        return
    # The timer does not exist any more if its own service is calling.
    with contextlib.suppress(ToolError):
        run_tool([find_tool("systemctl") or "systemctl", "stop", _unit(run_id) + ".timer"])
    remove_boot_unit(state_dir)


def reload_systemd() -> None:
    """Make systemd forget a removed boot unit, which it has loaded if the node rebooted while a guard was armed."""
    if available_timer() == SYSTEMD:
        with contextlib.suppress(ToolError):
            run_tool([find_tool("systemctl") or "systemctl", "daemon-reload"])


def _seconds_after_startup(remaining: float) -> int:
    """Return a deadline, ``remaining`` seconds from now, in seconds since systemd started. Raises ``NetfilterError``.

    No other kind of timer keeps its time. Each ``daemon-reload`` restarts ``--on-active``, ``--on-calendar`` moves
    with the time of day, and ``--on-boot`` counts from another moment in a container.
    """
    argv = [find_tool("systemctl") or "systemctl", "show", "--property=UserspaceTimestampMonotonic", "--value"]
    microseconds = run_tool(argv).stdout.strip()
    if not microseconds.isdecimal():
        raise NetfilterError(f"{' '.join(argv)} has printed {microseconds!r} instead of a number, so no timer can be "
                             "started")
    return math.ceil(remaining + time.monotonic() - int(microseconds) / 1e6)


def _unit(run_id: str) -> str:
    return f"nodenet-guard-{run_id}"


def own_python() -> str:
    """Return the interpreter with which a timer starts the agent. Raises ``StateError``."""
    if not sys.executable:
        raise StateError("the path of the Python interpreter is unknown, so no timer can start the node agent")
    return sys.executable


def _write_boot_unit(state_dir: StateDir, agent: str) -> None:
    text = _BOOT_UNIT_TEXT.format(armed=_escape(state_dir.file(*ARMED)), state_dir=_escape(state_dir.path),
                                  python=_escape(own_python(), "the Python interpreter"), agent=_escape(agent),
                                  launcher=UNIT_LAUNCHER)
    folder = os.path.join(_UNITS, _WANTS)
    try:
        os.makedirs(folder, mode=0o755, exist_ok=True)
        write_atomically(os.path.join(_UNITS, _BOOT_UNIT), text.encode(), 0o644)
        with contextlib.suppress(FileExistsError):
            os.symlink(os.path.join("..", _BOOT_UNIT), os.path.join(folder, _BOOT_UNIT))
    except OSError as error:
        raise NetfilterError(f"{os.path.join(_UNITS, _BOOT_UNIT)} cannot be written, so the node would not roll back "
                             f"after a reboot: {error.strerror}") from None


def _escape(path: str, what: str = "state_dir") -> str:
    """Escape a path for a unit file. Raises ``StateError`` for characters that would need quotes."""
    if any(char.isspace() or char in "\"'\\;" for char in path):
        raise StateError(f"{what}: {path!r} contains spaces or quotes. A systemd unit needs a path without them.")
    return path.replace("%", "%%").replace("$", "$$")


def remove_boot_unit(state_dir: StateDir) -> None:
    """Remove the boot unit, unless it belongs to another state directory."""
    path = os.path.join(_UNITS, _BOOT_UNIT)
    try:
        with open(path, encoding="utf-8") as file:
            if f"--state-dir {_escape(state_dir.path)} " not in file.read():
                return
    except (OSError, StateError):
        return
    for name in (os.path.join(_UNITS, _WANTS, _BOOT_UNIT), path):
        with contextlib.suppress(OSError):
            os.unlink(name)
