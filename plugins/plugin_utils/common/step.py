# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The base class of the private tasks in ``playbooks/action_plugins``."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase

from ...module_utils.cluster.file import ClusterFileError
from ...module_utils.stored.format import StateError
from .report import output
from .report.diff import without_hidden_diff
from .report.groups import ReportError
from .runtime.task_result import keep_unmasked
from .runtime.time_limit import require_limit
from .terminal import escaping
from .variables.settings import Variables
from .variables.unknown_variables import warn_about_unknown

#: The errors that bad input causes. Their messages are complete.
INPUT_ERRORS = (ClusterFileError, ReportError, StateError, OSError, ValueError)


class Step(ActionBase):
    """A task that gets what the playbook has computed as arguments.

    Of the variables, it reads only Ansible's own and those that users set.
    """

    _requires_connection = False
    #: The argument spec.
    ARGUMENTS: ClassVar[Mapping[str, Any]] = {}
    #: Whether each task warns about misspelled variables.
    READS_VARIABLES: ClassVar[bool] = True

    @escaping
    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Check the arguments, and return the result of ``step``."""
        super().run(tmp, task_vars)
        self.variables = Variables.of_task(self, task_vars)
        self.host = str(self.variables.raw["inventory_hostname"])
        require_limit(self, self.variables)
        if self.READS_VARIABLES:
            warn_about_unknown(self.variables.raw)
        arguments = self.validate_argument_spec(argument_spec=self.ARGUMENTS)[1]
        try:
            result = {"changed": False, **self.step(**arguments)}
        except INPUT_ERRORS as error:
            raise AnsibleActionFail(str(error)) from None
        if output.printed_at_end:
            keep_unmasked(self._task, self.host, result)
        return without_hidden_diff(result, self._task)

    def step(self, *arguments: Any, **options: Any) -> dict[str, Any]:
        """Do the work. Each argument of the task is a keyword argument."""
        raise NotImplementedError
