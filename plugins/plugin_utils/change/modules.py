# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs all modules of the role ``node`` on one host within one task, for the playbooks plan and apply."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.common.yaml import yaml_load
from ansible.utils.display import Display

from ..inner_action import load_action
from ..report.results import UNREACHABLE, without_index
from ..settings import KUBE_PROXY, Options, Variables, audited_modules, node_options
from .review import with_options

_ROLES = Path(__file__).resolve().parents[3] / "roles"
#: The defaults that the role ``node`` loads. Variables of the user may refer to them.
_DEFAULTS = {name: value
             for path in ("node/defaults/main.yml", "kube_nat/defaults/node.yml", "calico_nat/defaults/node.yml")
             for name, value in yaml_load((_ROLES / path).read_text(encoding="utf-8")).items()}
_FOR_ANSIBLE = ("warnings", "deprecations")


class Demands(NamedTuple):
    """What a playbook requires of the modules, whatever the variables of the roles say."""

    #: Run in check mode and without a diff.
    only_checks: bool
    #: The run whose guard is armed.
    guard: str = ""
    #: More effects to refuse. None refuses nothing at all, so that a plan can show every effect.
    refuse: Sequence[str] | None = ()
    #: The effects that a strict window refuses, by module.
    unshown: Mapping[str, Sequence[str]] = {}
    #: Separate the movement of endpoints from other changes.
    review: bool = False


class NodeModules:
    """The modules on the host of a task, with the options that the role ``node`` would give them."""

    def __init__(self, action: Any, variables: Variables, cluster: str) -> None:
        """``action``: the plugin of the task. ``cluster``: the snapshot; empty if the host has its own input."""
        self._action = action
        self._values = {**_DEFAULTS, **variables.raw, "kube_nat_result": None}
        if cluster and "node_cluster" not in variables.extra:
            self._values["node_cluster"] = cluster
        self._has_own_remember = "node_remember" in variables.raw
        self._templar = action._templar.copy_with_new_env(available_variables=self._values)
        self._variables = Variables(self._values, self._templar, variables.extra)
        #: What Ansible has discovered about the node. The task returns it, so that later tasks need not look again.
        self.facts: dict[str, Any] = {}

    def names(self) -> list[str]:
        """Return the modules that are switched on. Raises ``ValueError``."""
        names = audited_modules(self._variables, has_calico=False)
        # Saved files do not contain the node's addresses.
        if self._variables.get("calico_nat_saves") and not self._variables.get("calico_nat_host_ips_addresses"):
            return [name for name in names if name != "calico_host_ips"]
        return names

    def run(self, demands: Demands) -> Iterator[tuple[str, dict[str, Any]]]:
        """Yield each module with its result. An error is a failed result, and a lost connection ends the list."""
        names = self.names()
        remembered = names if self._variables.is_on("node_persistence") else self._stored()
        for name in names:
            if not self._has_own_remember:
                self._values["node_remember"] = name in remembered
            result = self._outcome_of(self._run_module, name, demands)
            if name == KUBE_PROXY:
                self._values["kube_nat_result"] = result
            yield name, result
            if result.get("unreachable"):
                return

    def guard(self, arguments: Mapping[str, Any], variables: Mapping[str, str] | None = None) -> dict[str, Any]:
        """Return the result of ``commit_guard``. ``variables``: the variables that give more options, by option."""
        return self._outcome_of(self._run_on_state_dir, "commit_guard", arguments, variables or {})

    def _stored(self) -> Collection[str]:
        """Return the modules with a last-applied configuration. It would undo this run, so they must update it."""
        arguments = {"state": "forgotten", "modules": []}
        # The modules report a node that cannot be reached or read.
        return list(self._outcome_of(self._run_on_state_dir, "node_agent", arguments, {}).get("stored", ()))

    def _run_on_state_dir(self, module: str, arguments: Mapping[str, Any], names: Mapping[str, str]) -> dict[str, Any]:
        action = self._load("commit_guard", module, arguments)
        if module == "node_agent":
            action._task.check_mode = True
        self._values["nodenet_task_options"] = {"state_dir": "node_state_dir", **names}
        return dict(action.run(task_vars=self._values))

    def _run_module(self, module: str, demands: Demands) -> dict[str, Any]:
        options = node_options(module, self._variables)
        add_demands(module, options, demands)
        action = self._load(KUBE_PROXY, module, options.values)
        if demands.only_checks:
            action._task.check_mode, action._task.diff = True, False
        result = dict(action.run_module(options, self._values))
        return with_options(module, options.values, result) if demands.review and not result.get("failed") else result

    def _load(self, plugin: str, module: str, arguments: Mapping[str, Any]) -> Any:
        action = load_action(self._action, plugin, module, arguments, self._templar)
        action.shares_payload = True
        return action

    def _outcome_of(self, run: Any, *arguments: Any) -> dict[str, Any]:
        try:
            result = dict(run(*arguments))
        except AnsibleConnectionFailure as error:
            return {"failed": True, "msg": f"{UNREACHABLE}: {error.message}", "unreachable": True}
        except AnsibleError as error:
            return {"failed": True, "msg": error.message}
        self.facts.update(result.pop("ansible_facts", {}))
        return result


def add_demands(module: str, options: Options, demands: Demands) -> None:
    """Change the options of a module as a playbook requires."""
    values, names = options
    if demands.guard:
        if values.get("guard"):
            Display().warning(f"{names['guard']}: {values['guard']} is ignored, because this playbook arms its own "
                              "guard. To use yours, set nodenet_commit_confirm: false")
        values["guard"] = demands.guard
    if demands.review and module == KUBE_PROXY:
        values["review"] = True
    if demands.refuse is None:
        values["refuse"] = []
        return
    for variable, effects in (("nodenet_refuse", demands.refuse), ("nodenet_strict", demands.unshown.get(module))):
        if not effects:
            continue
        if not values.get("refuse"):
            names["refuse"] = variable
        values["refuse"] = [*check_type_list(values.get("refuse") or []), *effects]


def task_result(results: Mapping[str, Mapping[str, Any]], facts: Mapping[str, Any]) -> dict[str, Any]:
    """Return the ``modules`` of a task's result, and what Ansible itself handles: warnings, deprecations and facts."""
    collected: dict[str, Any] = {key: [entry for result in results.values() for entry in result.get(key) or ()]
                                 for key in _FOR_ANSIBLE}
    collected["ansible_facts"] = dict(facts)
    collected["modules"] = {
        name: {key: value for key, value in without_index(result).items() if key not in _FOR_ANSIBLE}
        for name, result in results.items()}
    return {key: value for key, value in collected.items() if value}


def failure_of(name: str, result: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result of a task in which the module ``name`` has failed."""
    failure = {key: value for key, value in result.items() if key not in ("unreachable", "invocation")}
    # With the key "unreachable", Ansible would remove the host from the run, and no rescue section could roll it back.
    if result.get("unreachable") or result.get("unreachable_node"):
        return {**failure, "unreachable_node": True}
    return {**failure, "msg": f"{name}: {result.get('msg') or 'failed'}"}
