# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of the playbook ``molecule_init``."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import ansible.constants as C
from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase
from ansible.utils.display import Display
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.terminal import escaping, show_warning
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import resolve
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.unknown_variables import warn_about_unknown
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import (
    check_playbook_values,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.job_variables import job_variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.molecule.init.repository import find_additions


class ActionModule(ActionBase):
    """Add the scenario to the directory ``dest``, and the files for the CI system in ``nodenet_ci``."""

    _requires_connection = False

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Write the missing files, and say what is left to the user."""
        super().run(tmp, task_vars)
        warn_about_unknown(task_vars or {})
        variables = Variables.of_task(self, task_vars)
        check_playbook_values(variables)
        try:
            additions = find_additions(Path(self._task.args["dest"]), resolve(variables, "nodenet_ci"),
                                       job_variables(variables), Path(C.CONFIG_FILE) if C.CONFIG_FILE else None,
                                       resolve(variables, "nodenet_inventories"),
                                       resolve(variables, "nodenet_playbook"))
            if not self._task.check_mode:
                additions.write()
        except (ValueError, OSError) as error:
            raise AnsibleActionFail(str(error)) from None
        for name in additions.files:
            Display().display(f"new:  {name}")
        for name in additions.kept:
            Display().display(f"kept: {name}")
        for text in additions.notes:
            Display().display(text)
        for text in additions.to_do:
            show_warning(text)
        return {"changed": bool(additions.files)}
