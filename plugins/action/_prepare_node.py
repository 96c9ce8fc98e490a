# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``_prepare_node``. It calls a node once, unless packages must be installed."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

from ..module_utils.commands.prepare_node import MISSING
from ..module_utils.system.localnet import AFTER_RULES, BEFORE_RULES
from ..module_utils.system.system_change import PACKAGE, SYSTEM_CHANGES
from ..plugin_utils.change.journal.entries import JournalStep
from ..plugin_utils.change.journal.written import entered_step
from ..plugin_utils.change.look.clearance import stop_unless_allowed
from ..plugin_utils.change.look.host_record import PACKAGES, HostRecord, ReviewStage
from ..plugin_utils.change.look.host_steps import needs_prerequisites
from ..plugin_utils.change.pin.window_settings import TRIES
from ..plugin_utils.common.node.packages import package_names
from ..plugin_utils.common.node.role_arguments import prepare_arguments
from ..plugin_utils.common.node.role_task import shown_result, with_installation
from ..plugin_utils.common.runtime.inner_action import module_defaults
from ..plugin_utils.common.runtime.python import NEWER_PYTHON, run_on_node, with_interpreter
from ..plugin_utils.common.runtime.task_result import shown_as_skipped
from ..plugin_utils.common.runtime.time_limit import PACKAGE_ACTION, keeping_limit, limit_guarded_role
from ..plugin_utils.common.variables.evaluated_once import HAS_LOOK
from ..plugin_utils.common.variables.near_misses import refuse_near_misses
from ..plugin_utils.common.variables.resolver import PLAYBOOK, resolve
from ..plugin_utils.common.variables.settings import Variables
from ..plugin_utils.common.variables.unknown_variables import warn_about_unknown
from ..plugin_utils.common.variables.variable_values import check_defined, check_node_values

#: The role ``node`` derives defaults of this role from these variables, with the filter ``default``.
_OF_KUBE_NAT = ("kube_nat_layout", "kube_nat_mode", "kube_nat_nodeport_addresses", "kube_nat_localhost_nodeports")

#: After each installation, needrestart would restart all services that use an outdated library, such as containerd.
#: The first variable stops its hook in apt. With the second, any other call only lists them.
_NO_RESTARTS = {"NEEDRESTART_SUSPEND": "1", "NEEDRESTART_MODE": "l"}

_NO_GUARD = ("node_probe_expectations: this run has changed packages, sysctls or their files without a guard and "
             "without real connections. Only apply and the whole role node with the strategy linear protect sysctls")


def _lacks_guard(variables: Variables, arguments: Mapping[str, Any]) -> bool:
    """Return whether the user has asked for a protection that a write of this task does not have."""
    return arguments.get("state") != "absent" and bool(resolve(variables, TRIES))


def _is_switched_off(variables: Variables, stage: str | None) -> bool:
    """Return whether the task is a step of the role ``node``, whose variables leave it out. Raises ``ValueError``."""
    is_of_node = stage in (BEFORE_RULES, AFTER_RULES) and "node_state" in variables.raw
    return is_of_node and not needs_prerequisites(variables)


def _check_variables(variables: Variables, stage: str | None) -> None:
    """Raise ``ValueError`` or ``AnsibleActionFail``. This is the first task of the role ``node`` that writes."""
    refuse_near_misses(variables)
    # Apply has checked all its hosts before.
    if "node_kube_nat" not in variables.raw or variables.get("fleet_applying"):
        return
    if stage == BEFORE_RULES:
        check_node_values(variables)
    else:
        check_defined(variables, _OF_KUBE_NAT)


class ActionModule(ActionBase):
    """Run the module. If it asks for packages, install them and run it again."""

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the task on one host and return the module's result."""
        variables = task_vars or {}
        super().run(None, variables)
        warn_about_unknown(variables)
        settings, host = Variables.of_task(self, variables), variables["inventory_hostname"]
        stage, is_check = self._task.args.get("stage"), bool(self._task.check_mode)
        try:
            if _is_switched_off(settings, stage):
                return {"changed": False, **shown_as_skipped()}
            _check_variables(settings, stage)
        except ValueError as error:
            raise AnsibleActionFail(str(error)) from None
        if not is_check:
            stop_unless_allowed(host, JournalStep.UNGUARDED, self._task)
        arguments = prepare_arguments(self._task.args, settings, of_role=bool(settings.get("nodenet_role_options")))
        record = HostRecord.read(host)
        limit_guarded_role(self, settings)
        # A look that has found no sysctl to set leaves only packages, which no guard covers.
        needs_no_guard = HAS_LOOK in variables and (
            stage in record.written or (BEFORE_RULES in record.results and not record.sets_sysctls))
        run = partial(self._result, record, arguments, variables)
        # The table of a playbook also shows what a check would change.
        result = run() if is_check and PLAYBOOK not in variables else entered_step(host, str(stage), run)
        if result.get("changed") and not (is_check or needs_no_guard) and _lacks_guard(settings, arguments):
            Display().warning(_NO_GUARD)
        result.pop(NEWER_PYTHON, None)
        return shown_result(result, host, collects_notes=record.stage != ReviewStage.NONE and HAS_LOOK in variables)

    def _result(self, record: HostRecord, arguments: Mapping[str, Any], variables: dict[str, Any]) -> dict[str, Any]:
        """Return the result of the task. A guarded write has installed the packages and set the sysctls already."""
        if HAS_LOOK not in variables:
            return self._run_module(record, arguments, variables)
        installed = record.take_written(PACKAGES)
        result = record.take_written(arguments["stage"])
        if result is None:
            result = self._run_module(record, arguments if installed is None else {**arguments, "install": False},
                                      variables)
        return with_installation(result, installed or {})

    def _run_module(self, record: HostRecord, arguments: Mapping[str, Any],
                    variables: dict[str, Any]) -> dict[str, Any]:
        is_check = bool(self._task.check_mode)
        result = record.take_checked(arguments["stage"], arguments, is_check)
        # Check mode has written no rules, and without auto the task before the rules has decided.
        if arguments["stage"] == AFTER_RULES and (is_check or arguments["route_localnet"] != "auto"):
            return {"changed": False}
        if result is None:
            result = run_on_node(self, None, arguments, variables)
        if MISSING in result:
            installed = self.install(result, arguments, variables)
            result = installed if installed.get("failed") else with_installation(
                run_on_node(self, None, {**arguments, "install": False}, self._with_python(result, variables)),
                installed)
        if not is_check and (result.get("changed") or result.get("failed")):
            record.forget_results()
            record.save()
        return result

    def install(self, first: Mapping[str, Any], arguments: Mapping[str, Any],
                variables: dict[str, Any]) -> dict[str, Any]:
        """Install what a run of the module has asked for, and return the result of the package manager."""
        variables = self._with_python(first, variables)
        names = arguments.get("packages") or self._package_names(first[MISSING], variables)
        # A node that has everything may have no package repository.
        installed = self._install(names, variables) if names else {}
        if installed.get("failed") and self._may_update_lists(variables):
            installed = self._install_with_new_lists(names, installed, variables)
        if installed.get("changed") and not installed.get("failed"):
            installed["notes"] = [f"{'would install' if self._task.check_mode else 'installed'} {', '.join(names)}."]
            detail = "installed where missing" if arguments.get("packages") else "installed"
            installed[SYSTEM_CHANGES] = [[PACKAGE, name, detail] for name in names]
        return installed

    def _with_python(self, result: Mapping[str, Any], variables: dict[str, Any]) -> dict[str, Any]:
        if NEWER_PYTHON in result:
            return with_interpreter(variables, self._task.delegate_to, result[NEWER_PYTHON])
        return variables

    def _package_names(self, missing: Mapping[str, list[str]], variables: dict[str, Any]) -> list[str]:
        facts = self._facts(variables, "distribution", "platform")
        try:
            return package_names(facts, missing["required"], missing["optional"])
        except ValueError as error:
            raise AnsibleActionFail(f"{variables['inventory_hostname']}: {error}") from None

    def _facts(self, variables: dict[str, Any], *subsets: str) -> dict[str, str]:
        setup = run_on_node(self, "ansible.builtin.setup", {"gather_subset": ["!all", "!min", *subsets]}, variables)
        if setup.get("failed"):
            raise AnsibleActionFail(f"{variables['inventory_hostname']}: the distribution cannot be detected: "
                                    f"{setup.get('msg')}")
        return dict(setup["ansible_facts"])

    def _may_update_lists(self, variables: dict[str, Any]) -> bool:
        """Return whether the node uses apt, and the user has not decided about its lists.

        dnf and zypper update theirs by themselves. With pacman, new lists need an upgrade of the whole system.
        """
        defaults = module_defaults(self._task, self._templar, PACKAGE_ACTION)
        if "update_cache" in defaults:
            return False
        manager = defaults.get("use", "auto")
        if manager == "auto":
            manager = (Variables.of_task(self, variables).get("ansible_package_use")
                       or self._facts(variables, "pkg_mgr").get("ansible_pkg_mgr"))
        return str(manager).rpartition(".")[2] == "apt"

    def _install_with_new_lists(self, names: list[str], failure: Mapping[str, Any],
                                variables: dict[str, Any]) -> dict[str, Any]:
        """Try once more. Without lists apt finds no package, and with old ones it asks for files that are gone."""
        if self._task.check_mode:
            return {"changed": True, "warnings": [
                f"{variables['inventory_hostname']}: apt cannot confirm that {', '.join(names)} can be installed: "
                f"{str(failure.get('msg')).strip().rstrip('.')}. A real run updates the package lists and tries again"]}
        result = self._install(names, variables, update_cache=True, cache_valid_time=0)
        if result.get("failed"):
            result["msg"] = f"{', '.join(names)} cannot be installed, also with apt-get update: {result.get('msg')}"
        return result

    def _install(self, names: list[str], variables: dict[str, Any], **options: Any) -> dict[str, Any]:
        """Return the result of ``ansible.builtin.package``, which has its own time limit."""
        task, loaders = self._task.copy(), self._shared_loader_obj
        task.action = PACKAGE_ACTION
        task.args = {**module_defaults(self._task, self._templar, PACKAGE_ACTION), **options, "name": names,
                     "state": "present"}
        environments = task.environment if isinstance(task.environment, list) else [task.environment or {}]
        task.environment = [_NO_RESTARTS, *environments]
        with keeping_limit(self._connection):
            action = loaders.action_loader.get(task.action, task=task, connection=self._connection, loader=self._loader,
                                               play_context=self._play_context, templar=self._templar,
                                               shared_loader_obj=loaders)
            limit_guarded_role(action, Variables.of_task(self, variables))
            return dict(action.run(task_vars=variables))
