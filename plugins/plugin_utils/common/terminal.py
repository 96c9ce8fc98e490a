# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Escapes the errors and warnings that Ansible prints as they are.

A message can quote any name from a cluster, an inventory or a node. It is escaped here, where it leaves the collection,
so the code that builds it need not. ``report/output.py`` does the same for reports.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any, ParamSpec

from ansible.errors import AnsibleActionFail, AnsibleError
from ansible.utils.display import Display

from ...module_utils.messages import printable
from .runtime.task_result import masked
from .scenario_log import add_to_scenario_log

_Arguments = ParamSpec("_Arguments")


def show_warning(text: str) -> None:
    """Print a warning on one line."""
    Display().warning(_escaped(text))
    add_to_scenario_log(f"[WARNING]: {_escaped(text)}")


def escaping(run: Callable[_Arguments, dict[str, Any]]) -> Callable[_Arguments, dict[str, Any]]:
    """Let the method ``run`` of an action plugin put its error and each of its warnings on one line.

    For an error of several lines, the result has a list of them in ``msg``.
    """
    @wraps(run)
    def escaping_run(*arguments: _Arguments.args, **options: _Arguments.kwargs) -> dict[str, Any]:
        try:
            result = run(*arguments, **options)
        except AnsibleError as error:
            # Ansible acts on the type of its other errors.
            if type(error) not in (AnsibleError, AnsibleActionFail) or error.message.isprintable():
                raise
            raise AnsibleActionFail(_escaped(error.message)) from None
        if result.get("failed") and (message := result.get("msg")):
            result["msg"] = "\n".join(map(_escaped, message)) if isinstance(message, list) else _escaped(message)
        if result.get("warnings"):
            result["warnings"] = list(map(_escaped, result["warnings"]))
        return result

    return escaping_run


def _escaped(text: Any) -> Any:
    """Return a text without control characters. Ansible's own warnings are objects, and stay as they are."""
    if not isinstance(text, str) or text.isprintable():
        return text
    # Ansible would not find a secret once it is escaped. The error of a tool has its input in indented lines.
    return printable(masked(text).strip().replace("\n  ", "  "))
