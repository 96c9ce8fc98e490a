# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Tells the reviewer of a plan which hosts it covers, and what will protect them during apply."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

from ansible.errors import AnsibleError
from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ...common.report.host_ranges import compact_hosts
from ...common.settings import Variables
from ..probes import probe_steps

#: Returns a variable of a host; None if it is not set. Raises ``AnsibleError``.
Value = Callable[[str], Any]
#: Returns the value of a setting, such as ``probes``.
_Setting = Callable[[str], Any]
#: The most lines for one subject. Probes can differ for each host.
_MAX_LINES = 12


def describe_window(window: Mapping[str, Any], hosts: Sequence[str],
                    values_of: Callable[[str], Value]) -> dict[str, list[str]]:
    """Return the option ``window`` of ``plan_report``: lines by subject.

    ``window`` has the values ``inventory``, ``limit`` and ``hosts``. Its ``settings`` have the variable and the default
    of everything that can differ between hosts, and ``refusals`` names the variables with refused effects.
    """
    hosts_by_line: dict[str, dict[str, list[str]]] = {}
    for host in hosts:
        for subject, lines in _of_host(window, values_of(host)).items():
            for line in dict.fromkeys(lines):
                hosts_by_line.setdefault(subject, {}).setdefault(line, []).append(host)
    return {"Inventory": [_short_path(str(source)) for source in window["inventory"]] or ["none"],
            "Hosts": [str(window["hosts"])], "Limit": [str(window["limit"] or "none")],
            **{subject: _with_hosts(lines, len(hosts)) for subject, lines in hosts_by_line.items()}}


def host_values(variables: Variables) -> Callable[[str], Value]:
    """Return a function that gives a task the variables of any host, including those that the play sets for all."""
    hostvars = variables.raw["hostvars"]
    own = hostvars[variables.raw["inventory_hostname"]]

    def values_of(host: str) -> Value:
        values = hostvars[host]

        def value(name: str) -> Any:
            if name in variables.raw and name not in own:
                return variables.get(name)
            return values.get(name)

        return value

    return values_of


def _of_host(window: Mapping[str, Any], value: Value) -> dict[str, list[str]]:
    def setting(name: str) -> Any:
        given = value(window["settings"][name]["variable"])
        return window["settings"][name]["default"] if given is None else given

    subjects: dict[str, Callable[[], Iterator[str]]] = {
        "Strict": lambda: _strict(setting), "Batches": lambda: _batches(setting), "Guard": lambda: _guard(setting),
        "Probes": lambda: _probes(setting, value), "Refused effects": lambda: _refusals(window["refusals"], value)}
    lines = {}
    for subject, describe in subjects.items():
        try:
            lines[subject] = list(describe()) or ["none"]
        except (AnsibleError, TypeError, ValueError):
            # The error could quote a secret. A value may also use a variable that only apply has.
            lines[subject] = ["unknown, because a variable is invalid or undefined in this run"]
    return lines


def _strict(setting: _Setting) -> Iterator[str]:
    if boolean(setting("strict")):
        yield ("yes. Apply demands a plan and a probe. It refuses hosts that are not Nodes, and losses that "
               "this plan does not show")
    else:
        yield "no"


def _batches(setting: _Setting) -> Iterator[str]:
    yield ", then ".join(map(str, check_type_list(setting("batches"))))


def _guard(setting: _Setting) -> Iterator[str]:
    if boolean(setting("guard")):
        yield f"a node rolls back unless it is confirmed within {int(setting('guard_timeout'))} seconds"
    else:
        yield "none. A node keeps its new rules even if a probe fails"


def _probes(setting: _Setting, value: Value) -> Iterator[str]:
    probes = setting("probes")
    for step in probe_steps(probes):
        probe = probes[step["position"]]
        own_names = {str(value(name)).lower() for name in ("inventory_hostname", "ansible_host")}
        yield f"{probe['name']}: {_target(probe, step['kind'], own_names)}, from the {probe.get('from', 'node')}"
    if setting("probe_tasks"):
        yield f"the tasks in {_short_path(str(setting('probe_tasks')))}"


def _target(probe: Mapping[str, Any], kind: str, own_names: set[str]) -> str:
    """Return what a probe tests. Credentials, paths and queries of URLs and all arguments can be secret."""
    if kind == "command":
        words = str(check_type_list(probe["command"])[0]).split() if probe["command"] else []
        return f"the command {os.path.basename(words[0])}" if words and "=" not in words[0] else "a command"
    if kind == "tcp":
        protocol, host, port = "TCP", str(probe["tcp"]["host"]), probe["tcp"]["port"]
    else:
        url = urlsplit(str(probe["url"]))
        # With an unescaped character in a password, a part of the credentials looks like the host.
        if "@" in url.path + url.query + url.fragment or not url.hostname:
            return "a URL"
        protocol, host, port = url.scheme.upper(), url.hostname, url.port
    name = "the node" if host.lower() in own_names else host
    return f"{protocol} to {name} port {port}" if port else f"{protocol} to {name}"


def _refusals(names: Sequence[str], value: Value) -> Iterator[str]:
    for name in names:
        if effects := value(name):
            yield f"{', '.join(map(str, check_type_list(effects)))} ({name})"


def _with_hosts(hosts_by_line: Mapping[str, Sequence[str]], total: int) -> list[str]:
    lines = [line if len(hosts) == total else f"on {compact_hosts(hosts)}: {line}"
             for line, hosts in sorted(hosts_by_line.items(), key=lambda item: -len(item[1]))]
    return lines if len(lines) <= _MAX_LINES else [*lines[:_MAX_LINES], f"and {len(lines) - _MAX_LINES} more"]


def _short_path(path: str) -> str:
    """Return a path below the working directory as a relative one, as a repository has it."""
    return path.removeprefix(os.path.join(os.getcwd(), ""))
