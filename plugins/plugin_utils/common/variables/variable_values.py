# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the variables that a run will use, before it reads a node.

Each function raises ``AnsibleActionFail`` with the name of the variable.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ....module_utils.messages import first_names
from ....module_utils.option_table import is_set
from ....module_utils.runs.arguments import ARGUMENTS
from ..arguments import given_arguments
from ..terminal import show_warning
from .blank_variables import is_role_default
from .entry_lists import parts_of
from .host_variables import variables_by_host
from .references import References
from .resolver import PLAYBOOK, blank_warning, given_value
from .settings import NODE_VARIABLES, Variables, role_variables
from .variable_table import PLAYBOOK_VARIABLES, VARIABLES, variables_of

#: For modules that a play of the user runs. The others may be undefined while a window is planned.
_OF_READING = PLAYBOOK_VARIABLES & variables_of("plan", "verify", "explain", "collect", "merge_reports")
#: These playbooks check all their hosts at the start. In an audit, a mistake on one host hides no other result.
#: The role ``node`` checks each host itself.
_CHECK_ALL_HOSTS = ("plan", "ipvs_cleanup", "follow")
#: They select the steps, and null would count as false. The role's own check refuses it, too.
_NOT_NULL = ("node_prerequisites", "node_persistence", "node_state", "node_state_dir")
#: The argument spec of each variable.
_Specs = dict[str, Mapping[str, Any]]


def check_playbook_values(variables: Variables) -> None:
    """Check the variables of the running playbook. Each playbook does this before it reads a cluster or a node."""
    playbook, check = variables.raw.get(PLAYBOOK), _Check()
    names = variables_of(playbook) if playbook else _OF_READING
    if playbook in _CHECK_ALL_HOSTS:
        _on_all_hosts(variables, lambda of_host: check.table(of_host, names))
    else:
        check.table(variables, names)


def check_node_values(variables: Variables, modules: Iterable[str], of_playbook: Collection[str] = ()) -> None:
    """Check the variables that the role ``node`` uses for some modules on the host of the task.

    ``of_playbook``: the names in ``variable_table.py`` that it reads, too.
    """
    check, variables = _Check(), variables.with_defaults()
    check.table(variables, [name for name in of_playbook if not is_role_default(name, variables.raw.get(name))])
    for name in _NOT_NULL:
        if variables.read(name) is None:
            raise AnsibleActionFail(f"{name}: null is not a value for this variable. Give it one, or remove it")
    check.values(variables, _module_specs(variables, modules))


def _on_all_hosts(variables: Variables, check: Callable[[Variables], None]) -> None:
    """Run a check on each host of the play, so that no batch fails after another has been changed."""
    hosts_by_problem: dict[str, list[str]] = {}
    for host, of_host in variables_by_host(variables):
        try:
            check(of_host)
        except (AnsibleActionFail, ValueError) as error:
            hosts_by_problem.setdefault(str(getattr(error, "message", error)).rstrip("."), []).append(host)
    if hosts_by_problem:
        problems = [f"{first_names(hosts)}: {problem}" for problem, hosts in hosts_by_problem.items()]
        raise AnsibleActionFail(f"{'. '.join(problems)}. No node was changed")


class _Check:
    """Evaluates a variable once for all hosts on which it has the same value and uses the same values."""

    def __init__(self) -> None:
        self._references = References()
        #: The values that a checked variable has used, by their ids. They are kept, so that no id is used again.
        self._checked: dict[tuple[object, ...], list[Any]] = {}

    def table(self, variables: Variables, names: Collection[str]) -> None:
        """Check variables of ``variable_table.py``, and warn about those that are blank."""
        with_defaults = variables.with_defaults()
        for name in self._unchecked(with_defaults, variables.raw.keys() & names):
            try:
                value = with_defaults.read(name)
            except AnsibleActionFail:
                # The task that uses a role's variable reports this for its host.
                if name not in PLAYBOOK_VARIABLES and VARIABLES[name].per_host:
                    continue
                raise
            given_value(name, value)
            if warning := blank_warning(name, value):
                show_warning(warning)

    def values(self, variables: Variables, specs: _Specs) -> None:
        """Check those of the variables that are set."""
        for name in sorted(specs.keys() & variables.raw.keys()):
            if not is_role_default(name, variables.raw[name]):
                _check_value(name, variables.read(name), specs[name])

    def _unchecked(self, variables: Variables, names: Iterable[str]) -> Iterator[str]:
        """Yield the variables that need the check. A variable has passed it when the caller asks for the next one."""
        for name in sorted(names):
            words = self._references.of([name], [variables.raw])
            used = [variables.raw.get(word) for word in (name, *sorted(words))]
            key = (name, *map(id, used))
            if key not in self._checked:
                yield name
                self._checked[key] = used


def _check_value(name: str, value: Any, spec: Mapping[str, Any]) -> None:
    if not is_set("cluster" if name.endswith("_cluster") else name, value):
        return
    given = given_arguments({name: spec}, {name: value})
    # Ansible checks neither the variables of the roles that node imports, nor the choices of a role's lists.
    if value != "" and ("choices" in spec or spec.get("type") in ("bool", "int")):
        errors = ArgumentSpecValidator({name: dict(spec)}).validate(given).error_messages
        if errors:
            raise AnsibleActionFail("; ".join(errors))


def _module_specs(variables: Variables, modules: Iterable[str]) -> _Specs:
    specs: _Specs = {}
    for module in modules:
        for option, own in role_variables(module).items():
            for name in (own, NODE_VARIABLES.get(option, own), *parts_of(own, variables.raw)):
                specs[name] = ARGUMENTS[module]["argument_spec"][option]
    return specs
