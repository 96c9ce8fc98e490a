# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The arguments of action plugins: their specs, and which of them are set."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import yaml
from ansible.errors import AnsibleActionFail

from ...module_utils.option_table import given_options
from .runtime.private_names import task_of


def given_arguments(spec: Mapping[str, Any], arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments that are set, see ``given_options``. Raises ``AnsibleActionFail``."""
    try:
        return given_options(spec, arguments)
    except ValueError as error:
        raise AnsibleActionFail(str(error)) from None


def validated_arguments(action: Any, spec: Mapping[str, Any], **rules: Any) -> dict[str, Any]:
    """Return the arguments of a task with their types and defaults. ``rules``: such as ``required_one_of``."""
    task_of(action).args = given_arguments(spec, task_of(action).args)
    return dict(action.validate_argument_spec(argument_spec=spec, **rules)[1])


def documented_arguments(documentation: str) -> dict[str, Any]:
    """Return the argument spec for the options in a module's ``DOCUMENTATION``."""
    return _argument_spec(yaml.load(documentation, getattr(yaml, "CSafeLoader", yaml.SafeLoader))["options"])


def _argument_spec(options: Mapping[str, Any]) -> dict[str, Any]:
    return {name: {**option, "options": _argument_spec(option["suboptions"])} if "suboptions" in option else option
            for name, option in options.items()}
