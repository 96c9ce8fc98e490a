# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Installs the packages that ``prepare_node`` has found missing, with ``ansible.builtin.package``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleActionFail

from ....module_utils.system.system_change import PACKAGE, SYSTEM_CHANGES
from ..runtime.inner_action import load_plugin, module_defaults
from ..runtime.private_names import connection_of, task_of, templar_of
from ..runtime.python import run_on_node
from ..runtime.time_limit import PACKAGE_ACTION, NodeTimeout, keeping_limit, set_timeout
from ..variables.settings import Variables
from .packages import package_names

#: After each installation, needrestart would restart all services that use an outdated library, such as containerd.
#: The first variable stops its hook in apt. With the second, any other call only lists them.
_NO_RESTARTS = {"NEEDRESTART_SUSPEND": "1", "NEEDRESTART_MODE": "l"}


class PackageManager:
    """The package manager of the host of a task. Methods raise ``AnsibleError``."""

    def __init__(self, action: Any, task_vars: Mapping[str, Any], timeout: NodeTimeout, is_check: bool) -> None:
        """``action``: the plugin of the task."""
        self._action, self._task_vars, self._timeout, self._is_check = action, task_vars, timeout, is_check
        self._host = str(task_vars["inventory_hostname"])
        self._defaults = module_defaults(task_of(action), templar_of(action), PACKAGE_ACTION)

    def install(self, missing: Mapping[str, list[str]], packages: Sequence[str]) -> dict[str, Any]:
        """Install the user's ``packages``, or else those that have what is ``missing``. Return the result."""
        names = list(packages) or self._package_names(missing)
        # A node that has everything may have no package repository.
        installed = self._install(names) if names else {}
        if installed.get("skipped"):
            # The module has no check mode. Only a write can find out that the node has the packages.
            installed = {"changed": True}
        if installed.get("failed") and self._may_update_lists():
            installed = self._install_with_new_lists(names, installed)
        if installed.get("changed") and not installed.get("failed"):
            installed["notes"] = [f"{'would install' if self._is_check else 'installed'} {', '.join(names)}."]
            detail = "installed where missing" if packages else "installed"
            installed[SYSTEM_CHANGES] = [[PACKAGE, name, detail] for name in names]
        return installed

    def _package_names(self, missing: Mapping[str, list[str]]) -> list[str]:
        try:
            return package_names(self._facts("distribution", "platform"), missing["required"], missing["optional"])
        except ValueError as error:
            raise AnsibleActionFail(f"{self._host}: {error}") from None

    def _facts(self, *subsets: str) -> dict[str, str]:
        setup = run_on_node(self._action, "ansible.builtin.setup", {"gather_subset": ["!all", "!min", *subsets]},
                            self._task_vars)
        if setup.get("failed"):
            raise AnsibleActionFail(f"{self._host}: the distribution cannot be detected: {setup.get('msg')}")
        return dict(setup["ansible_facts"])

    def _may_update_lists(self) -> bool:
        """Return whether the node uses apt, and the user has not decided about its lists.

        dnf and zypper update theirs by themselves. With pacman, new lists need an upgrade of the whole system.
        """
        if "update_cache" in self._defaults:
            return False
        manager = self._defaults.get("use", "auto")
        if manager == "auto":
            manager = (Variables.of_task(self._action, self._task_vars).get("ansible_package_use")
                       or self._facts("pkg_mgr").get("ansible_pkg_mgr"))
        return str(manager).rpartition(".")[2] == "apt"

    def _install_with_new_lists(self, names: list[str], failure: Mapping[str, Any]) -> dict[str, Any]:
        """Try once more. Without lists apt finds no package, and with old ones it asks for files that are gone."""
        if self._is_check:
            return {"changed": True, "warnings": [
                f"{self._host}: apt cannot confirm that {', '.join(names)} can be installed: "
                f"{str(failure.get('msg')).strip().rstrip('.')}. A real run updates the package lists and tries again"]}
        result = self._install(names, update_cache=True, cache_valid_time=0)
        if result.get("failed"):
            result["msg"] = f"{', '.join(names)} cannot be installed, also with apt-get update: {result.get('msg')}"
        return result

    def _install(self, names: list[str], **options: Any) -> dict[str, Any]:
        """Return the result of ``ansible.builtin.package``, which has its own time limit."""
        with keeping_limit(connection_of(self._action)):
            action = load_plugin(self._action, PACKAGE_ACTION, PACKAGE_ACTION,
                                 {**self._defaults, **options, "name": names, "state": "present"})
            task = task_of(action)
            environments = task.environment if isinstance(task.environment, list) else [task.environment or {}]
            task.environment, task.check_mode = [_NO_RESTARTS, *environments], self._is_check
            set_timeout(action, self._host, self._timeout)
            return dict(action.run(task_vars=dict(self._task_vars)))
