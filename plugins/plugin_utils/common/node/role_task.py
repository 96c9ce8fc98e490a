# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks the arguments of the steps besides the modules, and shows their notes and warnings."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ....module_utils.messages import printable
from ....module_utils.runs.module_exit import WARNINGS
from ..arguments import given_options
from ..command_state import STATE
from ..report.host_ranges import compact_hosts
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


def warnings_of(result: Mapping[str, Any], host: str) -> list[Any]:
    """Return the warnings of a step, with the name of its host. Collect its notes for :func:`take_notes`."""
    if notes := result.get("notes"):
        STATE.step_notes.set(host, list(dict.fromkeys([*(STATE.step_notes.get(host) or ()), *notes])))
    return [*(result.get("warnings") or ()), *(printable(f"{host}: {text}") for text in result.get(WARNINGS) or ())]


def take_notes() -> list[str]:
    """Return one line for each note that has been collected, with its hosts, and forget them."""
    by_form: dict[str, dict[str, str]] = {}
    for host, notes in STATE.step_notes.all().items():
        for note in notes:
            by_form.setdefault(note.replace(host, "\0"), {})[host] = note
    STATE.step_notes.clear()
    lines = []
    for form, by_host in by_form.items():
        text = form.replace("\0", "HOST") if len({*by_host.values()}) > 1 else next(iter(by_host.values()))
        lines.append(f"{compact_hosts(list(by_host))}: {text}")
    return lines
