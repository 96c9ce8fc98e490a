# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``change_step``."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.modules.change_step import DOCUMENTATION
from ansible_collections.metal.nodenet.plugins.plugin_utils.arguments import documented_arguments
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.host_pattern import check_variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.node.python import NEWER_PYTHON, run_on_node
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.results import error_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.step import Step


class ActionModule(Step):
    """Check the variables of a playbook, or look for a newer Python on a node."""

    ARGUMENTS = documented_arguments(DOCUMENTATION)

    def step(self, step: str) -> dict[str, Any]:
        """Carry out one step and return its result."""
        if step == "find_python":
            return self._find_python()
        if step != "check_variables":
            raise ValueError(f"step: {step!r} is neither check_variables nor find_python")
        check_variables(self.variables, self._task)
        return {}

    def _find_python(self) -> dict[str, Any]:
        """Return the path of a newer Python if Ansible's own modules need one; otherwise an empty path."""
        try:
            result = run_on_node(self, "ansible.builtin.ping", {}, self.variables.raw)
        finally:
            self._remove_tmp_path(self._connection._shell.tmpdir)
        path = result.get(NEWER_PYTHON, "")
        if path and "ansible_python_interpreter" in self.variables.extra:
            raise ValueError("the extra variable ansible_python_interpreter names a Python that is too old for "
                             f"Ansible. Set it to {path}")
        return {"failed": True, "msg": error_of(result)} if result.get("failed") else {"path": path}
