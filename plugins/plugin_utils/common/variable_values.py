# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Evaluates the variables that a run will use before it writes anything.

A module reads its variables only when it is its turn, and the playbooks apply the filter ``default``, which hides an
undefined value. Each function raises ``AnsibleActionFail`` with the name of the variable.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.utils.display import Display

from ...module_utils.agent.last_applied import MODULE_ORDER
from ...module_utils.commands.arguments import ARGUMENTS
from ...module_utils.messages import first_names
from ...module_utils.option_table import is_set
from .arguments import given_arguments
from .blank_variables import is_role_default
from .entry_lists import ENTRY_LISTS, parts_of
from .host_variables import variables_by_host
from .references import References
from .role_defaults import NODE_DEFAULTS, ROLE_DEFAULTS
from .settings import CALICO_MODULES, NODE_VARIABLES, Variables, audited_modules, prefix_of, role_variables
from .unknown_variables import is_public
from .variable_table import PLAYBOOK_VARIABLES, VARIABLES, variables_of

#: The others may be undefined while a window is planned.
_OF_READING = PLAYBOOK_VARIABLES & variables_of("plan", "verify", "explain", "collect", "merge_reports")
#: The settings of the window are checked when they are resolved.
_OF_APPLY = {name for name in variables_of("apply") if not VARIABLES[name].in_window}
#: Conditions of tasks read these variables, and would take null for false. The role's own check refuses it, too.
_NOT_NULL = ("node_prerequisites", "node_persistence", "node_state", "node_state_dir")
#: A variable that uses one of these has a value only after that module has run.
_RESULTS = {f"{prefix_of(module)}_result" for module in MODULE_ORDER}
_CALICO_ENTRIES = (*(name for name, (module, _option) in ENTRY_LISTS.items() if module in CALICO_MODULES),
                   "calico_nat_service_loop_block_bgp_configuration")
#: The argument spec of each variable. It is empty if any type is right.
_Specs = dict[str, Mapping[str, Any]]


def check_playbook_values(variables: Variables, only: Collection[str] | None = None) -> None:
    """Check variables on the host of the task; by default those of the playbooks that change no node."""
    _Check().values(variables, _playbook_specs(only or _OF_READING))


def check_module_values(variables: Variables, modules: Iterable[str], is_node: bool) -> None:
    """Check the variables of some modules. ``is_node``: the variables of the role ``node`` apply, too."""
    variables = _with_defaults(variables)
    _Check().values(variables, _module_specs(variables, modules, is_node))


def check_node_values(variables: Variables) -> None:
    """Check all variables that the role ``node`` uses on the host of the task."""
    _Check().node(variables, {})


def check_window_values(variables: Variables) -> None:
    """Check all variables that apply uses on all its hosts, so that no batch fails after another has been changed."""
    check, specs = _Check(), _playbook_specs(_OF_APPLY)
    replaced: dict[str, Any] = {"node_cluster": None} if variables.get("fleet_source") else {}
    hosts_by_problem: dict[str, list[str]] = {}
    for host, of_host in variables_by_host(variables):
        try:
            check.node(of_host.with_values(replaced), specs)
        except (AnsibleActionFail, ValueError) as error:
            hosts_by_problem.setdefault(str(getattr(error, "message", error)).rstrip("."), []).append(host)
    if hosts_by_problem:
        problems = [f"{first_names(hosts)}: {problem}" for problem, hosts in hosts_by_problem.items()]
        raise AnsibleActionFail(f"{'. '.join(problems)}. No node was changed")


def warn_about_unused_entries(variables: Variables) -> None:
    """Print a warning if Calico's modules have entries, and nobody has decided whether the role ``node`` runs them."""
    switch = "node_calico_nat"
    names = [name for base in _CALICO_ENTRIES for name in (base, *parts_of(base, variables.raw))
             if variables.raw.get(name)]
    if names and (is_role_default(switch, variables.raw.get(switch)) or variables.read(switch) is None):
        Display().warning(f"{first_names(names)}: these entries are ignored, because {switch} is not set. Set it to "
                          "true to write their rules, or to false to leave them out without this warning")


class _Check:
    """Evaluates a variable once for all hosts on which it has the same value and uses the same values."""

    def __init__(self) -> None:
        self._references = References()
        #: The values that a checked variable has used, by their ids. They are kept, so that no id is used again.
        self._checked: dict[tuple[object, ...], list[Any]] = {}

    def node(self, variables: Variables, others: _Specs) -> None:
        """Check the variables of the role ``node``, and some others."""
        variables = _with_defaults(variables)
        for name in _NOT_NULL:
            if variables.read(name) is None:
                raise AnsibleActionFail(f"{name}: null is not a value for this variable. Give it one, or remove it")
        prefixes = tuple(f"{role}_" for role in ("prerequisites", "persistence") if variables.is_on(f"node_{role}"))
        names = [name for name in map(str, variables.raw) if name.startswith(prefixes) and is_public(name)]
        # The defaults of these two roles are not loaded yet, and a variable may refer to them.
        names = [name for name in names
                 if not any(word.startswith(prefixes) for word in self._references.of([name], [variables.raw]))]
        warn_about_unused_entries(variables)
        switches = map(prefix_of, CALICO_MODULES if variables.is_on("node_calico_nat") else ())
        self.values(variables, {**dict.fromkeys((*NODE_DEFAULTS, *names, *switches), {}), **others})
        self.values(variables, _module_specs(variables, audited_modules(variables, has_calico=False), is_node=True))

    def values(self, variables: Variables, specs: _Specs) -> None:
        """Check those of the variables that are set."""
        for name in sorted(specs.keys() & variables.raw.keys()):
            words = self._references.of([name], [variables.raw])
            used = [variables.raw.get(word) for word in (name, *sorted(words))]
            key = (name, bool(specs[name]), *map(id, used))
            if key not in self._checked and words.isdisjoint(_RESULTS):
                _check_value(name, variables.read(name), specs[name])
                self._checked[key] = used


def _check_value(name: str, value: Any, spec: Mapping[str, Any]) -> None:
    if not is_set("cluster" if name.endswith("_cluster") else name, value):
        return
    given = given_arguments({name: spec}, {name: value})
    # The argument specs of the roles have no choices for lists, because Ansible would then refuse null.
    if spec.get("type") == "list" and "choices" in spec:
        errors = ArgumentSpecValidator({name: dict(spec)}).validate(given).error_messages
        if errors:
            raise AnsibleActionFail("; ".join(errors))


def _with_defaults(variables: Variables) -> Variables:
    return variables.of_values({**ROLE_DEFAULTS, **variables.raw})


def _playbook_specs(names: Iterable[str]) -> _Specs:
    return {name: {"type": "list"} if name in VARIABLES and VARIABLES[name].type == "list" else {} for name in names}


def _module_specs(variables: Variables, modules: Iterable[str], is_node: bool) -> _Specs:
    specs: _Specs = {}
    for module in modules:
        for option, names in role_variables(module).items():
            if is_node and option in NODE_VARIABLES:
                names = [*names, NODE_VARIABLES[option]]
            for name in (*names, *parts_of(names[0], variables.raw)):
                specs[name] = ARGUMENTS[module]["argument_spec"][option]
    return specs
