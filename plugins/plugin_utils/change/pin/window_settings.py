# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Resolves the variables of a change window for one host. The plan, its report and the write read the result."""

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ansible.errors import AnsibleActionFail

from ...common.files import sha256_of
from ...common.runtime.templating import as_template, as_text
from ...common.selection.host_pattern import first_host
from ...common.variables.entry_lists import EXPECT
from ...common.variables.expect_variables import read_expectations
from ...common.variables.resolver import given_value, value_or_default
from ...common.variables.settings import Variables, audited_modules, unstored_modules
from ...common.variables.variable_table import VARIABLES
from ..judge.gate_variables import gate_of
from .probes import describe_probe, probe_steps

SERIAL, TRIES, HAS_GUARD = "nodenet_serial", "node_probe_expectations", "nodenet_commit_confirm"
GUARD_TIMEOUT = "nodenet_commit_confirm_timeout"
#: The setting that says whether and where a host stores its configuration. Only a run with a plan has it.
STORAGE = "storage"
_PER_HOST = [name for name, variable in VARIABLES.items() if variable.in_window and variable.per_host]


class PlaySettings(NamedTuple):
    """What the play of a run adds to the inventory."""

    #: The names of our variables that it sets, and its keyword ``serial``.
    variables: Sequence[str] = ()
    serial: Sequence[Any] = ()
    #: The number of its hosts, and how many of them Ansible serves at once.
    hosts: int = 1
    forks: int = 1
    #: Its strategy if hosts can overtake each other with it. There are no batches then.
    free_strategy: str = ""
    #: Whether this use of a role is the whole change.
    is_only_use: bool = False


class WindowSettings(NamedTuple):
    """The settings of one host."""

    #: The value or default of each variable, with its type. Probes are steps without secrets.
    values: dict[str, Any]
    #: The error for each variable that has no value. It can quote a secret.
    problems: dict[str, str]
    play: PlaySettings = PlaySettings()
    #: Whether a role saves its review as a plan.
    makes_plan: bool = False
    #: The variables that the user has set. The defaults of ``SERIAL`` and ``GUARD_TIMEOUT`` adapt to the forks.
    given: Sequence[str] = ()
    #: See ``Gate.is_default``.
    refuses_by_cause: bool = False

    def only(self, names: Collection[str]) -> WindowSettings:
        """Return settings in which all other variables have their defaults."""
        return self._replace(values={name: value for name, value in self.values.items() if name in names},
                             problems={name: text for name, text in self.problems.items() if name in names})

    def with_values(self, values: Mapping[str, Any]) -> WindowSettings:
        """Return settings in which some variables have these values."""
        return self._replace(values={**self.values, **values},
                             problems={name: text for name, text in self.problems.items() if name not in values})

    def value(self, name: str) -> Any:
        """Return the value of a variable. Raises ``ValueError`` if it is invalid or undefined."""
        if name in self.problems:
            raise ValueError(self.problems[name])
        return self.values[name] if name in self.values else value_or_default(name, None)


def resolve_settings(variables: Variables, read_serial: Callable[[], list[int | str] | None],
                     has_plan: bool) -> WindowSettings:
    """Return the settings of the host of a task.

    ``read_serial``: returns the result of ``given_batch_sizes``. ``has_plan``: the run makes or enforces a plan.
    """
    settings, given = WindowSettings({}, {}), []
    for name in _PER_HOST:
        _add(settings, name, _host_value, name, variables)
    for name in {HAS_GUARD, GUARD_TIMEOUT, TRIES}.difference(settings.problems):
        if given_value(name, variables.read(name)) is not None:
            given.append(name)
    _add(settings, SERIAL, read_serial)
    if SERIAL in settings.values:
        if settings.values[SERIAL] is not None:
            given.append(SERIAL)
        settings.values[SERIAL] = batch_sizes(settings.values[SERIAL])
    if has_plan:
        _add(settings, STORAGE, _storage, variables)
    # An invalid variable is among the problems.
    with suppress(AnsibleActionFail):
        settings = settings._replace(refuses_by_cause=gate_of(variables).is_default)
    return settings._replace(given=given)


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


def _add(settings: WindowSettings, name: str, read: Callable[..., Any], *arguments: Any) -> None:
    try:
        settings.values[name] = read(*arguments)
    except (AnsibleActionFail, ValueError) as error:
        settings.problems[name] = str(getattr(error, "message", error))


def _host_value(name: str, variables: Variables) -> Any:
    if name == EXPECT:
        return [entry.text for entry in read_expectations(variables.raw, variables.read)]
    value = value_or_default(name, variables.read(name))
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
    # A pinned run can get its cluster from the plan.
    unstored = unstored_modules(variables, has_cluster=True)
    directory = os.path.normpath(str(variables.read("node_state_dir")))
    return {"node_persistence": variables.is_on("node_persistence", True),
            "directories": {module: None if module in unstored else directory
                            for module in audited_modules(variables, has_calico=False, has_cluster=True)}}
