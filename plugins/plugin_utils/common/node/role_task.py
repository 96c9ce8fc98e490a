# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the tasks of the roles ``prerequisites`` and ``persistence`` have in common."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ....module_utils.commands.module_exit import WARNINGS
from ....module_utils.messages import printable
from ....module_utils.option_table import given_options
from ..variables.option_variables import replacing_options


def checked_arguments(arguments: Mapping[str, Any], spec: dict[str, Any], prefix: str) -> dict[str, Any]:
    """Return the arguments with their types and defaults. Raises ``AnsibleActionFail``, which names the variable.

    It replaces Ansible's check of a role's arguments, which would be a task of its own.
    """
    try:
        checked = ArgumentSpecValidator(spec).validate(given_options(spec, arguments, prefix))
    except ValueError as error:
        raise AnsibleActionFail(str(error)) from None
    if checked.error_messages:
        name_variables = replacing_options({option: prefix + option for option in spec})
        raise AnsibleActionFail(name_variables("; ".join(checked.error_messages)))
    return {option: value for option, value in checked.validated_parameters.items() if value is not None}


def shown_result(result: Mapping[str, Any], host: str) -> dict[str, Any]:
    """Return the result of a module so that Ansible shows its notes and warnings, with the name of the host."""
    shown = dict(result)
    warnings, notes = shown.pop(WARNINGS, None), shown.pop("notes", None)
    if warnings:
        shown["warnings"] = [*(shown.get("warnings") or ()), *(printable(f"{host}: {text}") for text in warnings)]
    # Only the module's own errors have this key.
    if shown.get("failed") and WARNINGS in result:
        shown["msg"] = f"{host}: {shown['msg']}"
    if notes:
        # As ansible.builtin.debug does.
        shown.update(msg=f"{host}: {' '.join(notes)}", _ansible_verbose_always=True)
    return shown
