# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``_persist_rules``: manage the node agent together with the systemd units that run it."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Sequence
from typing import Any

from ..agent.agent_options import PersistOptions
from ..agent.commit_confirm.agent_check import AgentCheckError, check_once
from ..agent.installation import archive_hash
from ..agent.installed_agent import agent_path
from ..agent.launcher import UNIT_LAUNCHER, lasting_python
from ..agent.pod_service import follow_pods_if_needed
from ..netfilter.errors import NetfilterError
from ..reconcile.owner import SERVICE_MODULE
from ..runs.stored_services import forget_services
from ..state_dir import APPLIED, FOLLOW
from ..stored.format import StateError
from ..system.boot_order import units_before_filter
from ..system.changes import SystemChanges
from ..system.end_state import ABSENT, ItemKind, presence
from ..system.system_change import AGENT
from ..system.unit_texts import FILTER, FOLLOW_SERVICE, HEAL_SERVICE, HEAL_TIMER, RESTORE, UNIT_TEXTS
from ..system.units import SystemdUnits, service_manager, show_units
from . import node_agent

#: The timer comes first: it could start its service again.
_HEALING = (HEAL_TIMER, HEAL_SERVICE)
_AT_BOOT = (FILTER, RESTORE)
#: Seconds that the network waits for the filter at most.
_FILTER_TIMEOUT = 60
_AGENT_CHANGES = {"present": "the node agent of this version is installed",
                  "absent": "the node agent and its data are removed",
                  "forgotten": "last-applied configurations are deleted"}
_LISTED = {"present": "this version is installed", "absent": "removed", "forgotten": "stops restoring rules"}


def run(options: PersistOptions, with_diff: bool, warn: Callable[[str], None]) -> dict[str, Any]:
    """Run the module ``_persist_rules`` and return its result. Raises ``NetfilterError``."""
    changes = SystemChanges(options.check_mode)
    has_units = options.units == "always" or (options.units == "auto" and service_manager() == "systemd")
    units = SystemdUnits(options.unit_dir, changes) if has_units else None
    forgotten = _left_to_proxy(options, changes, warn)
    if options.state == "present":
        _install(options, units, changes, warn)
    elif options.state == "absent":
        # The agent is removed before the units: if its removal fails, the node still heals.
        _change_agent(options, changes, warn)
        if units:
            units.remove([FOLLOW_SERVICE, *_HEALING, *_AT_BOOT])
    elif options.state == "forgotten":
        _forget(options, units, changes, warn, forgotten)
    elif options.state == "with_follow":
        _add_filter_unit(options, SystemdUnits(options.unit_dir, changes))
    elif options.state == "without_follow":
        _remove_follower(options, changes, warn)
    elif units and options.state == "stopped":
        for name in units.installed([*_HEALING, FOLLOW_SERVICE]):
            units.stop(name)
    elif units:
        for name in units.installed([HEAL_TIMER, FOLLOW_SERVICE]):
            units.start(name)
    return changes.result(with_diff)


def _left_to_proxy(options: PersistOptions, changes: SystemChanges, warn: Callable[[str], None]) -> list[str]:
    """Return the modules whose last-applied configuration is deleted because kube-proxy has their rules."""
    is_asked = options.leave_to_owner and options.state in ("present", "forgotten")
    return [SERVICE_MODULE] if is_asked and forget_services(options.directory, changes, warn) else []


def _change_agent(options: PersistOptions, changes: SystemChanges, warn: Callable[[str], None]) -> dict[str, Any]:
    """Return the result of the module ``node_agent`` for the same state."""
    if options.state != "forgotten":
        changes.leaves(ItemKind.AGENT, agent_path(options.directory),
                       options.agent_sha256 if options.state == "present" else ABSENT,
                       archive_hash(agent_path(options.directory)) or ABSENT)
    result = node_agent.run(node_agent.NodeAgentOptions.from_params(options.to_params(), options.check_mode), warn)
    if result["changed"]:
        changes.describe(f"{options.state_dir}: {_AGENT_CHANGES[options.state]}")
        changes.list_change(AGENT, "", _LISTED[options.state])
    return result


def _install(options: PersistOptions, units: SystemdUnits | None, changes: SystemChanges,
             warn: Callable[[str], None]) -> None:
    _change_agent(options, changes, warn)
    agent, command = _agent_command(options)
    if units is None:
        changes.notes.append(
            f"no systemd units are installed (service manager: {service_manager()}, persistence_units: "
            f'{options.units}). Run "{command} restore" at boot, before the kubelet starts. Run it with "heal" instead '
            f'every {options.heal_interval} seconds, and with "restore-filter" before the network starts')
        return
    _check_agent(options, agent, warn)
    written = _write_units(options, units, [*_AT_BOOT, *_HEALING] if options.heal else _AT_BOOT)
    for name in _AT_BOOT:
        units.enable(name)
    if not options.heal:
        units.remove(_HEALING)
        return
    units.enable(HEAL_TIMER)
    units.start(HEAL_TIMER, again=not written.isdisjoint(_HEALING))


def _agent_command(options: PersistOptions) -> tuple[str, str]:
    """Return the path of the agent, and the command that starts it."""
    agent = f"{options.state_dir}/agent/nodenet.pyz"
    return agent, f"{options.python or lasting_python()} {agent} --state-dir {options.state_dir}"


def _write_units(options: PersistOptions, units: SystemdUnits, names: Sequence[str]) -> set[str]:
    """Write and load the files of some units. Return those that have changed."""
    agent, command = _agent_command(options)
    values = {"agent": agent, "command": command if options.python else f"{UNIT_LAUNCHER} {command}",
              "interval": options.heal_interval, "timeout": options.timeout,
              "filter_timeout": min(options.timeout, _FILTER_TIMEOUT),
              "earlier_units": " ".join(units_before_filter(show_units))}
    written = {name for name in names if units.write(name, UNIT_TEXTS[name].format(**values))}
    if written:
        units.change("daemon-reload")
    return written


def _add_filter_unit(options: PersistOptions, units: SystemdUnits) -> None:
    """The follower restores rules without the role ``persistence``, but only after the network has started."""
    # That role can write the unit with other options.
    if len(units.installed(_AT_BOOT)) < len(_AT_BOOT):
        _write_units(options, units, [FILTER])
    units.enable(FILTER)


def _remove_follower(options: PersistOptions, changes: SystemChanges, warn: Callable[[str], None]) -> None:
    units = SystemdUnits(options.unit_dir, changes)
    units.remove([FOLLOW_SERVICE] if units.installed([RESTORE]) else [FOLLOW_SERVICE, FILTER])
    _remove_credentials(os.path.join(options.state_dir, FOLLOW), changes)
    if not options.check_mode:
        follow_pods_if_needed(options.state_dir, warn)


def _check_agent(options: PersistOptions, agent: str, warn: Callable[[str], None]) -> None:
    """Warn if the units could not read the rules."""
    if options.check_mode:
        return
    try:
        check_once(options.directory, agent, options.python)
    except AgentCheckError as error:
        warn(f"the units cannot restore the rules after a reboot or a flush: {error}.")
    except NetfilterError as error:
        warn(f"whether the units can restore the rules after a reboot or a flush is unknown: {error}")


def _forget(options: PersistOptions, units: SystemdUnits | None, changes: SystemChanges,
            warn: Callable[[str], None], forgotten: Sequence[str]) -> None:
    """Delete last-applied configurations. The units stay as long as the node has one, and the agent for a rollback.

    ``forgotten``: the modules whose configuration this run has deleted before. In check mode, the node still has it.
    """
    result = _change_agent(options, changes, warn)
    if not options.modules or not result:
        return
    for module in options.modules:
        if module not in result["remaining"]:
            changes.leaves(ItemKind.STORED_CONFIGURATION, options.directory.file(APPLIED, f"{module}.json"), ABSENT,
                           presence(module in result["stored"]))
    if remaining := [module for module in result["remaining"] if module not in forgotten]:
        reason = result["kept_because"] or "this run does not manage these modules, or stores their configuration"
        changes.notes.append("node_persistence is false, but the node keeps the last-applied configurations of "
                             f"{', '.join(remaining)} and the units that restore them, because {reason}.")
    elif units and result["installed"]:
        units.remove([*_HEALING, RESTORE] if units.installed([FOLLOW_SERVICE]) else [*_HEALING, *_AT_BOOT])


def _remove_credentials(folder: str, changes: SystemChanges) -> None:
    if not os.path.isdir(folder) or os.path.islink(folder):
        changes.remove_file(folder)
        return
    changes.record(folder, "directory\n", "")
    if changes.check_mode:
        return
    try:
        shutil.rmtree(folder)
    except OSError as error:
        raise StateError(f"{folder} cannot be removed: {error}") from None
