# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Stops a run that writes if a misspelled variable could make it unsafe."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.messages import first_names
from .entry_lists import SEPARATOR
from .host_variables import variables_by_host
from .protections import COMMON_NAME, PROTECTING, may_be_meant_for
from .settings import Variables
from .unknown_variables import describe_misspelled, misspelled, without_used

#: A rollback is urgent, so only a mistake in what it undoes stops it.
OF_ROLLBACK = ("nodenet_hosts", "nodenet_rollback_run")


def refuse_near_misses(variables: Variables) -> None:
    """Raise ``ValueError`` if the host of a role's task has a misspelled variable that must stop the run."""
    if problems := list(_problems(variables, None)):
        raise ValueError(". ".join(problems))


def refuse_near_misses_of_play(variables: Variables, only: Collection[str] | None = None) -> None:
    """Raise ``ValueError`` if any host of the play has one. ``only``: the variables whose near misses count."""
    hosts_by_problem: dict[str, list[str]] = {}
    for host, of_host in variables_by_host(variables):
        for problem in _problems(of_host, only):
            hosts_by_problem.setdefault(problem, []).append(host)
    if hosts_by_problem:
        problems = [f"{first_names(hosts)}: {problem}" for problem, hosts in hosts_by_problem.items()]
        raise ValueError(f"{'. '.join(problems)}. No node was changed")


def _problems(variables: Variables, only: Collection[str] | None) -> Iterator[str]:
    for name, meant in without_used(dict(misspelled(variables.raw)), variables.raw).items():
        if only is not None and meant not in only:
            continue
        if only is not None or _is_protection(name, meant, variables):
            yield f"{describe_misspelled(name, meant)} That variable protects the nodes, so correct or rename this one"
        elif variables.is_on("nodenet_strict"):
            yield f"{describe_misspelled(name, meant)} With nodenet_strict, you must correct or rename it"


def _is_protection(name: str, meant: str, variables: Variables) -> bool:
    base = meant.partition(SEPARATOR)[0]
    return may_be_meant_for(meant, _value(name, variables)) if base == COMMON_NAME else base in PROTECTING


def _value(name: str, variables: Variables) -> Any:
    """Return the value of a variable, with its templates if they cannot be evaluated."""
    try:
        return variables.get(name)
    except AnsibleError:
        return variables.raw[name]
