# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``node_agent``: install the node agent, or remove everything that the collection stores on a node."""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from ..agent.agent_options import AgentOptions
from ..agent.commit_confirm import guard, runs
from ..agent.commit_confirm.confirm import finish_confirmation
from ..agent.commit_confirm.timer import reload_systemd, remove_boot_unit
from ..agent.installation import install, is_installed
from ..agent.installed_agent import agent_path
from ..agent.last_applied import MODULE_ORDER
from ..agent.launcher import UNIT_LAUNCHER, lasting_python
from ..agent.lock import locked
from ..agent.opened_filter import note_closed
from ..agent.pod_entries import names_pods, pod_configurations
from ..option_table import option
from ..reconcile.owner import SERVICE_MODULE
from ..runtime_files import is_running
from ..state_dir import (
    AGENT,
    APPLIED,
    CACHE,
    FOLLOW,
    GUARD,
    LOCALNET,
    LOCK,
    LOG,
    PENDING,
    PREVIOUS,
    StateDir,
)
from ..stored.format import StateError


@dataclass(frozen=True)
class NodeAgentOptions(AgentOptions):
    """The options of the module ``node_agent``."""

    state: str = option("str", "present", choices=["present", "absent", "forgotten"])
    modules: Sequence[str] = option("list", list(MODULE_ORDER), elements="str", choices=list(MODULE_ORDER))

    @classmethod
    def module_arguments(cls) -> dict[str, Any]:
        """Return the keyword arguments of ``AnsibleModule``."""
        return {"argument_spec": cls.argument_spec(), "required_if": [("state", "present", ("agent_sha256",))]}


def run(options: NodeAgentOptions, warn: Callable[[str], None]) -> dict[str, Any]:
    """Run the module ``node_agent`` and return its result. Raises ``NetfilterError``."""
    state_dir = options.directory
    state_dir.check_versions()
    if options.state == "absent":
        return _absent(state_dir, options.check_mode, warn)
    if options.state == "forgotten":
        return _forget(state_dir, options.modules, options.check_mode)
    changed = not is_installed(state_dir, options.agent_sha256)
    if changed and not options.check_mode:
        with locked(state_dir, "module node_agent"):
            install(state_dir, options.agent, options.agent_sha256)
        if is_running(FOLLOW) and SERVICE_MODULE in _stored_modules(state_dir):
            # It now restarts. The next node must wait until this one answers the health checks again.
            from ..agent.followed_input import wait_for_follower
            wait_for_follower(state_dir, SERVICE_MODULE)
    return {"changed": changed, "path": agent_path(state_dir), "python": lasting_python(), "launcher": UNIT_LAUNCHER}


def _absent(state_dir: StateDir, check_mode: bool, warn: Callable[[str], None]) -> dict[str, Any]:
    if not state_dir.exists():
        return {"changed": False}
    _check_no_guard(state_dir)
    if of_calico := [module for module in _stored_modules(state_dir) if module != "kube_nat_chains"]:
        warn(f"without the node agent, any remaining rules of {', '.join(of_calico)} are lost at the next reboot or "
             "flush. kube-proxy writes neither the masquerading of pools nor floating IPs. If the node needs these "
             "rules and has no Felix, apply them again")
    if not check_mode:
        with locked(state_dir, "module node_agent"):
            _check_no_guard(state_dir)
            _check_no_pod_entries(state_dir)
            finish_confirmation(state_dir)
            remove_boot_unit(state_dir)
            runs.forget_runtime_files()
            foreign = _remove_files(state_dir)
        reload_systemd()
        if foreign:
            warn(f"{state_dir.path} stays, because it contains other files: {', '.join(foreign[:5])}")
    return {"changed": True}


def _forget(state_dir: StateDir, modules: Sequence[str], check_mode: bool) -> dict[str, Any]:
    """Delete the last-applied configurations of some modules, unless the node still needs them."""
    writes = state_dir.exists() and not check_mode
    with locked(state_dir, "module node_agent") if writes else contextlib.nullcontext():
        if writes:
            finish_confirmation(state_dir)
        stored = _stored_modules(state_dir)
        selected = [module for module in stored if module in modules]
        reason = _reason_to_keep(state_dir) if selected else ""
        forgotten = [] if reason else selected
        if writes:
            for module in forgotten:
                state_dir.remove(APPLIED, module + ".json")
    return {"changed": bool(forgotten), "stored": stored, "kept_because": reason,
            "remaining": [module for module in stored if module not in forgotten],
            "installed": os.path.exists(agent_path(state_dir))}


def _stored_modules(state_dir: StateDir) -> list[str]:
    return [module for module in MODULE_ORDER
            if any(state_dir.exists(folder, module + ".json") for folder in (APPLIED, PENDING))]


def _reason_to_keep(state_dir: StateDir) -> str:
    if state_dir.exists(FOLLOW):
        return "the service nodenet-follow needs them to update the rules. Remove it with the role follow first"
    if state_dir.exists(*guard.ARMED) or guard.is_rolling_back(state_dir):
        return "a rollback may need them. Run this again after the guarded run has ended"
    return ""


def _check_no_guard(state_dir: StateDir) -> None:
    armed = guard.read_armed(state_dir)
    if armed is not None:
        raise StateError(guard.guarded_by(state_dir, armed))
    guard.check_no_rollback(state_dir)


def _check_no_pod_entries(state_dir: StateDir) -> None:
    if following := [stored.module for stored in pod_configurations(state_dir) if names_pods(stored)]:
        raise StateError(f"the entries of {' and '.join(following)} name pods. Without the node agent, their rules "
                         "would go to the next pod with the same address. Remove these entries first")


def _remove_files(state_dir: StateDir) -> list[str]:
    """Remove all files of the collection. Return the names of other files, which stay. Needs the lock."""
    for folder in (AGENT, CACHE, APPLIED, PENDING, GUARD, PREVIOUS, FOLLOW):
        shutil.rmtree(state_dir.file(folder), ignore_errors=True)
    note_closed(state_dir)
    for name in (LOCALNET, LOG, LOCK):
        state_dir.remove(name)
    try:
        foreign = sorted(os.listdir(state_dir.path))
        if not foreign:
            os.rmdir(state_dir.path)
    except OSError as error:
        raise StateError(f"state_dir: {state_dir.path} cannot be removed: {error.strerror}") from None
    return foreign
