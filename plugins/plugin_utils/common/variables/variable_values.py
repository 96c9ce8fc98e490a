# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Evaluates the variables that a run will use before it writes anything.

A module reads its variables only when it is its turn. Each function raises ``AnsibleActionFail`` with the name of the
variable.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.utils.display import Display

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.commands.arguments import ARGUMENTS
from ....module_utils.messages import first_names
from ....module_utils.option_table import is_set
from ..arguments import given_arguments
from ..report.results import CHANGES
from .blank_variables import is_role_default
from .entry_lists import ENTRY_LISTS, parts_of
from .host_variables import variables_by_host
from .references import References
from .resolver import PLAYBOOK, blank_warning, given_value, resolve
from .role_defaults import NODE_DEFAULTS, ROLE_DEFAULTS
from .settings import CALICO_MODULES, NODE_VARIABLES, Variables, audited_modules, prefix_of, role_variables
from .unknown_variables import is_public
from .variable_table import PLAYBOOK_VARIABLES, VARIABLES, variables_of

#: For modules that a play of the user runs. The others may be undefined while a window is planned.
_OF_READING = PLAYBOOK_VARIABLES & variables_of("plan", "verify", "explain", "collect", "merge_reports")
#: These playbooks check all their hosts at the start. In an audit, a mistake on one host hides no other result.
_CHECK_ALL_HOSTS = ("plan", "prepare", "remove", "ipvs_cleanup", "follow")
_REFUSALS = [name for name in VARIABLES if name.endswith("_refuse")]
_OF_GATE = [*_REFUSALS, "nodenet_accept", "node_accept", "nodenet_fail_on", "node_expect", "node_probe_expectations"]
#: The role ``node`` has these protections only with ``node_probe_expectations``.
OF_GUARDED_WRITES = ("nodenet_strict", "nodenet_probes", "nodenet_probe_tasks", "nodenet_commit_confirm")
_WITH_GUARD = (*OF_GUARDED_WRITES, "nodenet_serial")
_ONLY_OF_PLAYBOOKS = ("nodenet_max_service_loss_percent", "nodenet_overlaps", "nodenet_service_cidrs",
                      "nodenet_node_networks", "nodenet_planned_input")
#: They select the steps, and null would count as false. The role's own check refuses it, too.
_NOT_NULL = ("node_prerequisites", "node_persistence", "node_state", "node_state_dir")
#: A variable that uses one of these has a value only after that module has run.
_RESULTS = {f"{prefix_of(module)}_result" for module in MODULE_ORDER}
_CALICO_ENTRIES = (*(name for name, (module, _option) in ENTRY_LISTS.items() if module in CALICO_MODULES),
                   "calico_nat_service_loop_block_bgp_configuration")
#: The argument spec of each variable. It is empty if any type is right.
_Specs = dict[str, Mapping[str, Any]]


def check_playbook_values(variables: Variables) -> None:
    """Check the variables of the running playbook. Each playbook does this before it reads a cluster or a node."""
    playbook, check = variables.raw.get(PLAYBOOK), _Check()
    names = variables_of(playbook) if playbook else _OF_READING
    if playbook == "apply":
        replaced: dict[str, Any] = {}

        def check_host(of_host: Variables) -> None:
            check.table(of_host, names)
            check.node(of_host.with_values(replaced))

        check.table(variables, [name for name in names if not VARIABLES[name].per_host])
        if variables.get("fleet_source"):
            replaced["node_cluster"] = None
        _on_all_hosts(variables, check_host)
    elif playbook in _CHECK_ALL_HOSTS:
        _on_all_hosts(variables, lambda of_host: check.table(of_host, names))
    else:
        check.table(variables, names)
    if playbook in ("apply", "remove"):
        _warn_about_fail_on(variables)


def check_gate_values(variables: Variables, is_plan_given: bool) -> None:
    """Check the variables of the gate on the host of a role's task, as the playbooks do."""
    names = [name for name in _OF_GATE if not is_role_default(name, variables.raw.get(name))]
    if is_plan_given:
        names.append("nodenet_plan")
    _Check().table(variables, names)
    _warn_about_fail_on(variables)


def _warn_about_fail_on(variables: Variables) -> None:
    # Its other values are for audits.
    if "nodenet_fail_on" in variables.raw and CHANGES in resolve(variables, "nodenet_fail_on"):
        Display().warning(f"nodenet_fail_on: {CHANGES} fails only metal.nodenet.plan, and has no effect on this run")


def warn_about_window_variables(variables: Variables, has_changes: bool, is_plan_given: bool, is_guarded: bool) -> None:
    """Warn about protections that a role lacks. Those of the inventory are named only if the role changes a node."""
    lacking = _ONLY_OF_PLAYBOOKS if is_guarded else (*_WITH_GUARD, *_ONLY_OF_PLAYBOOKS)
    names = [name for name in lacking if variables.raw.get(name) not in (None, False, "", [])
             and (has_changes or name in variables.extra)]
    if names:
        in_role = ". Or set node_probe_expectations: true" if {*names} <= {*_WITH_GUARD} else ""
        Display().warning(f"{', '.join(names)}: the role does not have this protection. To get it, write with "
                          f"metal.nodenet.apply, which reads the inventory, but no variables of your play{in_role}")
    if has_changes and variables.raw.get("nodenet_plan") and not is_plan_given:
        Display().warning("nodenet_plan in the inventory pins only metal.nodenet.apply. To pin the role, pass it with "
                          "-e, or set it in the play")


def check_defined(variables: Variables, names: Collection[str]) -> None:
    """Check that some variables can be evaluated."""
    _Check().values(variables, dict.fromkeys(names, {}))


def check_module_values(variables: Variables, modules: Iterable[str], is_node: bool) -> None:
    """Check the variables of some modules. ``is_node``: the variables of the role ``node`` apply, too."""
    variables = _with_defaults(variables)
    _Check().values(variables, _module_specs(variables, modules, is_node))


def check_node_values(variables: Variables) -> None:
    """Check all variables that the role ``node`` uses on the host of the task."""
    check = _Check()
    check.table(variables, [name for name in _REFUSALS if not is_role_default(name, variables.raw.get(name))])
    check.node(variables)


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

    def table(self, variables: Variables, names: Collection[str]) -> None:
        """Check variables of ``variable_table.py``, and warn about those that are blank."""
        with_defaults = _with_defaults(variables)
        for name in self._unchecked(with_defaults, variables.raw.keys() & names, "table"):
            try:
                value = with_defaults.read(name)
            except AnsibleActionFail:
                # The task that uses a role's variable reports this for its host.
                if name not in PLAYBOOK_VARIABLES and VARIABLES[name].per_host:
                    continue
                raise
            given_value(name, value)
            if warning := blank_warning(name, value):
                Display().warning(warning)

    def node(self, variables: Variables) -> None:
        """Check the variables of the role ``node``."""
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
        self.values(variables, dict.fromkeys((*NODE_DEFAULTS, *names, *switches), {}))
        self.values(variables, _module_specs(variables, audited_modules(variables, has_calico=False), is_node=True))

    def values(self, variables: Variables, specs: _Specs) -> None:
        """Check those of the variables that are set."""
        for has_spec in (False, True):
            names = [name for name in specs.keys() & variables.raw.keys() if bool(specs[name]) == has_spec]
            for name in self._unchecked(variables, names, has_spec):
                _check_value(name, variables.read(name), specs[name])

    def _unchecked(self, variables: Variables, names: Iterable[str], kind_of_check: object) -> Iterator[str]:
        """Yield the variables that need the check. A variable has passed it when the caller asks for the next one."""
        for name in sorted(names):
            words = self._references.of([name], [variables.raw])
            used = [variables.raw.get(word) for word in (name, *sorted(words))]
            key = (name, kind_of_check, *map(id, used))
            if key not in self._checked and words.isdisjoint(_RESULTS):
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


def _with_defaults(variables: Variables) -> Variables:
    return variables.of_values({**ROLE_DEFAULTS, **variables.raw})


def _module_specs(variables: Variables, modules: Iterable[str], is_node: bool) -> _Specs:
    specs: _Specs = {}
    for module in modules:
        for option, names in role_variables(module).items():
            if is_node and option in NODE_VARIABLES:
                names = [*names, NODE_VARIABLES[option]]
            for name in (*names, *parts_of(names[0], variables.raw)):
                specs[name] = ARGUMENTS[module]["argument_spec"][option]
    return specs
