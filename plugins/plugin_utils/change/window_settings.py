# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Resolves the variables of a change window once for all hosts. The plan, its report and apply read the result."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.validation import check_type_int, check_type_list

from ...module_utils.messages import short_repr
from ..common.arguments import given_arguments
from ..common.files import sha256_of
from ..common.host_notes import HostNotes
from ..common.host_variables import variables_by_host
from ..common.role_defaults import ROLE_DEFAULTS
from ..common.selection.host_pattern import first_host
from ..common.settings import Variables, as_switch
from ..common.templating import as_template, as_text
from ..common.variable_table import VARIABLES
from .gate import refuses_losses
from .probes import describe_probe, probe_steps

SERIAL = "nodenet_serial"
#: The key of a playbook's snapshot which says that the run has resolved the settings.
HAS_SETTINGS = "has_settings"
_PER_HOST = [name for name, variable in VARIABLES.items() if variable.in_window and variable.per_host]
_STORED = HostNotes("window-settings")
_is_batch_size = re.compile(r"-?\d+%?").fullmatch


class WindowSettings(NamedTuple):
    """The settings of one host."""

    #: The value or default of each variable, with its type. Probes are steps without secrets.
    values: dict[str, Any]
    #: The error for each variable that has no value. It can quote a secret.
    problems: dict[str, str]
    refuses_losses: bool = False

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
        return self.values[name]


def resolve_settings(variables: Variables, play: Any) -> dict[str, WindowSettings]:
    """Return the settings of each host of a play, and store them for later tasks."""
    of_run = WindowSettings({}, {})
    _add(of_run, SERIAL, lambda: batch_sizes(variables, play.hosts, SERIAL in {*play.vars, *variables.extra}))
    by_host = {host: _resolve(of_host, of_run) for host, of_host in variables_by_host(variables)}
    _STORED.clear()
    for host, settings in by_host.items():
        _STORED.add(host, json.dumps(settings))
    return by_host


def batch_sizes(variables: Variables, pattern: Any, is_of_play: bool) -> list[int | str]:
    """Return the value of ``nodenet_serial``: that of the play, or else that of the first host of its pattern.

    Raises ``ValueError`` or ``AnsibleActionFail``.
    """
    value, hostvars = None, variables.raw.get("hostvars")
    if is_of_play:
        value = variables.read(SERIAL)
    elif hostvars and (host := first_host(variables.raw["groups"], pattern)) and SERIAL in hostvars.raw_get(host):
        of_host = {"host": as_text(host), SERIAL: as_template("{{ hostvars[host].nodenet_serial }}")}
        value = variables.of_values({"hostvars": hostvars, **of_host}).read(SERIAL)
    sizes = [str(size).strip() for size in _typed(SERIAL, value)]
    if not all(map(_is_batch_size, sizes)):
        raise ValueError(f"{SERIAL}: {short_repr(value)} is not a list of numbers and percentages")
    return [size if size.endswith("%") else int(size) for size in sizes]


def _resolve(variables: Variables, of_run: WindowSettings) -> WindowSettings:
    settings = WindowSettings(dict(of_run.values), dict(of_run.problems))
    # A variable may refer to a default of the roles.
    with_defaults = variables.of_values({**ROLE_DEFAULTS, **variables.raw})
    for name in _PER_HOST:
        _add(settings, name, _host_value, name, with_defaults, name in variables.raw)
    with suppress(AnsibleActionFail, TypeError):
        return settings._replace(refuses_losses=refuses_losses(with_defaults))
    return settings


def _add(settings: WindowSettings, name: str, read: Callable[..., Any], *arguments: Any) -> None:
    try:
        settings.values[name] = read(*arguments)
    except (AnsibleActionFail, ValueError) as error:
        settings.problems[name] = str(getattr(error, "message", error))


def _host_value(name: str, variables: Variables, is_set: bool) -> Any:
    value = variables.read(name) if is_set else None
    if name == "nodenet_probes" and value is not None:
        own_names = {str(variables.get(own)).lower() for own in ("inventory_hostname", "ansible_host")}
        probes = given_arguments({name: {"type": "list"}}, {name: value})[name] or []
        return [{**step, "text": describe_probe(probes[step["position"]], step["kind"], own_names)}
                for step in probe_steps(probes)]
    value = _typed(name, value)
    if name == "nodenet_probe_tasks" and value:
        path = os.path.realpath(os.path.expanduser(value))
        with suppress(OSError):
            return {"name": value, "path": path, "sha256": sha256_of(path)}
        return {"name": value, "path": path}
    return list(map(str, value)) if isinstance(value, list) else value


def _typed(name: str, value: Any) -> Any:
    """Return a value with the type of its variable, or the default. Raises ``ValueError`` or ``AnsibleActionFail``."""
    variable = VARIABLES[name]
    value = variable.default if value is None else value
    if variable.type == "bool":
        return as_switch(name, value)
    try:
        if variable.type == "int":
            return check_type_int(value)
        if variable.type == "list":
            return check_type_list(given_arguments({name: {"type": "list"}}, {name: value}).get(name) or [])
        if value and isinstance(value, (list, Mapping)):
            raise TypeError
    except TypeError:
        raise ValueError(f"{name}: {short_repr(value)} does not have the type {variable.type}") from None
    return str(value or "")
