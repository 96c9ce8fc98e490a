# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Resolves the variables of a change window once for all hosts. The plan, its report and apply read the result."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail

from ...common.files import sha256_of
from ...common.host_notes import HostNotes
from ...common.runtime.templating import as_template, as_text
from ...common.selection.host_pattern import first_host
from ...common.variables.entry_lists import EXPECT
from ...common.variables.expect_variables import read_expectations
from ...common.variables.host_variables import variables_by_host
from ...common.variables.preview_variables import preview_variable
from ...common.variables.resolver import PLAYBOOK, given_value, resolve, value_or_default
from ...common.variables.role_defaults import ROLE_DEFAULTS
from ...common.variables.settings import Variables, audited_modules, role_variables, unstored_modules
from ...common.variables.variable_table import VARIABLES
from ...common.variables.variable_values import OF_GUARDED_WRITES
from ..judge.gate import REFUSING, Gate
from .probes import describe_probe, probe_steps

SERIAL, TRIES, GUARD_TIMEOUT = "nodenet_serial", "node_probe_expectations", "nodenet_commit_confirm_timeout"
_OF_GUARD = (*OF_GUARDED_WRITES, GUARD_TIMEOUT)
#: The setting that says whether and where a host stores its configuration. Only a run with a plan has it.
STORAGE = "storage"
#: The key of a playbook's snapshot which says that the run has resolved the settings.
HAS_SETTINGS = "has_settings"
_PER_HOST = [name for name, variable in VARIABLES.items() if variable.in_window and variable.per_host]
_STORED = HostNotes("window-settings")


class WindowSettings(NamedTuple):
    """The settings of one host."""

    #: The value or default of each variable, with its type. Probes are steps without secrets.
    values: dict[str, Any]
    #: The error for each variable that has no value. It can quote a secret.
    problems: dict[str, str]
    #: Whether the host refuses losses or other effects, or has expectations.
    refuses_losses: bool = False
    #: Whether a role saves its review as a plan.
    makes_plan: bool = False
    #: Which of ``SERIAL`` and ``GUARD_TIMEOUT`` the user has set. Their defaults adapt to the forks.
    given: Sequence[str] = ()

    @classmethod
    def of_host(cls, host: str) -> WindowSettings:
        """Return what ``resolve_settings`` has found in an earlier task."""
        if not (text := _STORED.get(host)):
            raise ValueError(f"{host} was not among the hosts at the start of the playbook")
        return cls(*json.loads(text))

    def value(self, name: str) -> Any:
        """Return the value of a variable. Raises ``ValueError`` if it is invalid or undefined."""
        if name in self.problems:
            raise ValueError(self.problems[name])
        return self.values[name] if name in self.values else value_or_default(name, None)


def resolve_settings(variables: Variables, play: Any) -> dict[str, WindowSettings]:
    """Return the settings of each host of a play, and store them for later tasks."""
    is_of_play = SERIAL in {*play.vars, *variables.extra}
    of_run = _with_serial(WindowSettings({}, {}), lambda: given_batch_sizes(variables, play.hosts, is_of_play))
    by_host = {host: _resolve(of_host, of_run) for host, of_host in variables_by_host(variables)}
    _STORED.clear()
    for host, settings in by_host.items():
        _STORED.add(host, json.dumps(settings))
    return by_host


def role_settings(variables: Variables, role: str, is_pinned: bool, makes_plan: bool,
                  read_serial: Callable[[], list[int | str] | None]) -> WindowSettings:
    """Return the settings of a role's host. Only a role that has a guard, or enforces or makes a plan, has any.

    ``read_serial``: returns the result of ``given_batch_sizes``.
    """
    settings = WindowSettings({}, {}, makes_plan=makes_plan)
    _add(settings, TRIES, resolve, variables, TRIES)
    if settings.values.get(TRIES):
        for name in _OF_GUARD:
            _add(settings, name, _host_value, name, variables, name in variables.raw)
        settings = _with_given_timeout(_with_serial(settings, read_serial), variables)
    if not (is_pinned or makes_plan):
        return settings
    names = [*REFUSING, "nodenet_current_endpoints"]
    if is_pinned:
        names += ["nodenet_plan", "nodenet_strict"]
    for name in names:
        _add(settings, name, resolve, variables, name)
    _add(settings, EXPECT, _host_value, EXPECT, variables, True)
    if role == "node":
        _add(settings, STORAGE, _storage, variables)
    return settings


def with_protections_of_play(settings: WindowSettings, variables: Variables, names: Collection[str]) -> WindowSettings:
    """Return the settings that a role's review pins. Apply must not drop those in ``names``, which the play sets."""
    pinned = WindowSettings(dict(settings.values), dict(settings.problems))
    for name in filter(names.__contains__, _OF_GUARD):
        _add(pinned, name, _host_value, name, variables, True)
    return pinned


def batch_sizes(given: list[int | str] | None) -> list[int | str]:
    """Return the result of ``given_batch_sizes``, or the default."""
    return _sizes(value_or_default(SERIAL, None)) if given is None else given


def given_batch_sizes(variables: Variables, pattern: Any, is_of_play: bool) -> list[int | str] | None:
    """Return the value of ``nodenet_serial``: that of the play, or else that of the first host of its pattern.

    Returns None if it is not set. Raises ``AnsibleActionFail``.
    """
    value, hostvars = None, variables.raw.get("hostvars")
    if is_of_play:
        value = variables.read(SERIAL)
    elif hostvars and (host := first_host(variables.raw["groups"], pattern)) and SERIAL in hostvars.raw_get(host):
        of_host = {"host": as_text(host), SERIAL: as_template("{{ hostvars[host].nodenet_serial }}")}
        value = variables.of_values({"hostvars": hostvars, **of_host}).read(SERIAL)
    texts = given_value(SERIAL, value)
    return None if texts is None else _sizes(texts)


def _sizes(texts: Sequence[str]) -> list[int | str]:
    return [size if size.endswith("%") else int(size) for size in map(str.strip, texts)]


def _with_serial(settings: WindowSettings, read: Callable[[], list[int | str] | None]) -> WindowSettings:
    _add(settings, SERIAL, read)
    if SERIAL not in settings.values:
        return settings
    given = settings.values[SERIAL]
    settings.values[SERIAL] = batch_sizes(given)
    return settings if given is None else settings._replace(given=[*settings.given, SERIAL])


def _with_given_timeout(settings: WindowSettings, variables: Variables) -> WindowSettings:
    if GUARD_TIMEOUT in settings.problems or given_value(GUARD_TIMEOUT, variables.read(GUARD_TIMEOUT)) is None:
        return settings
    return settings._replace(given=[*settings.given, GUARD_TIMEOUT])


def _resolve(variables: Variables, of_run: WindowSettings) -> WindowSettings:
    settings = WindowSettings(dict(of_run.values), dict(of_run.problems), given=of_run.given)
    # A variable may refer to a default of the roles.
    with_defaults = variables.of_values({**ROLE_DEFAULTS, **variables.raw})
    for name in _PER_HOST:
        _add(settings, name, _host_value, name, with_defaults, name in variables.raw)
    settings = _with_given_timeout(settings, with_defaults)
    if variables.raw.get(PLAYBOOK) == "plan" or settings.values.get("nodenet_plan"):
        _add(settings, STORAGE, _storage, with_defaults)
    with suppress(AnsibleActionFail, TypeError):
        return settings._replace(refuses_losses=bool(settings.values.get(EXPECT) or Gate.of(with_defaults).refused))
    return settings


def _add(settings: WindowSettings, name: str, read: Callable[..., Any], *arguments: Any) -> None:
    try:
        settings.values[name] = read(*arguments)
    except (AnsibleActionFail, ValueError) as error:
        settings.problems[name] = str(getattr(error, "message", error))


def _host_value(name: str, variables: Variables, is_set: bool) -> Any:
    if name == EXPECT:
        return [entry.text for entry in read_expectations(variables.raw, variables.read)]
    value = value_or_default(name, variables.read(name) if is_set else None)
    if name == "nodenet_probes" and value:
        own_names = {str(variables.get(own)).lower() for own in ("inventory_hostname", "ansible_host")}
        return [{**step, "text": describe_probe(value[step["position"]], step["kind"], own_names)}
                for step in probe_steps(value)]
    if name == "nodenet_probe_tasks" and value:
        path = os.path.realpath(os.path.expanduser(value))
        with suppress(OSError):
            return {"name": value, "path": path, "sha256": sha256_of(path)}
        return {"name": value, "path": path}
    return value


def _storage(variables: Variables) -> dict[str, Any]:
    """Return ``node_persistence``, and the directory in which each module stores its configuration, or null."""
    unstored = unstored_modules(variables)
    directories: dict[str, str | None] = {}
    for module in audited_modules(variables, has_calico=False):
        # Only an extra variable gives a module a directory of its own.
        own = role_variables(module)["state_dir"][0]
        directory = (variables.read(own) if own in variables.extra else None) or variables.read("node_state_dir")
        directories[module] = None if module in unstored else os.path.normpath(str(directory))
    return {"node_persistence": variables.is_on("node_persistence", True), "directories": directories}


def planned_input(variables: Variables) -> str:
    """Return the path of the plan whose cluster file replaces the source of the cluster; empty if there is none."""
    playbook = variables.raw.get(PLAYBOOK)
    if playbook not in ("plan", "apply"):
        return ""
    # Apply has checked these variables. In a plan, they may use others that only apply gets.
    with suppress(AnsibleActionFail):
        if resolve(variables, "nodenet_planned_input") and not preview_variable(variables):
            path = resolve(variables, "nodenet_plan")
            return os.path.realpath(os.path.expanduser(path)) if path else ""
    return ""
