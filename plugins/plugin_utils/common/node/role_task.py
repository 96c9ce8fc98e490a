# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the tasks of the roles ``prerequisites`` and ``persistence`` have in common."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ....module_utils.commands.module_exit import WARNINGS
from ....module_utils.messages import printable
from ....module_utils.system.end_state import END_STATE
from ....module_utils.system.system_change import SYSTEM_CHANGES
from ..arguments import given_options
from ..host_notes import HostNotes
from ..report.host_ranges import compact_hosts
from ..variables.option_variables import replacing_options

_NOTES = HostNotes("step-notes")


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


def shown_result(result: Mapping[str, Any], host: str, collects_notes: bool = False) -> dict[str, Any]:
    """Return the result of a module so that Ansible shows its notes and warnings, with the name of the host.

    ``collects_notes``: the command ends with :func:`take_notes`, which has each note once for all hosts.
    """
    shown = {key: value for key, value in result.items() if key not in (SYSTEM_CHANGES, END_STATE)}
    warnings, notes = shown.pop(WARNINGS, None), shown.pop("notes", None)
    if warnings:
        shown["warnings"] = [*(shown.get("warnings") or ()), *(printable(f"{host}: {text}") for text in warnings)]
    # Only the module's own errors have this key.
    if shown.get("failed") and WARNINGS in result:
        shown["msg"] = f"{host}: {shown['msg']}"
    if notes:
        shown["msg"] = f"{host}: {' '.join(notes)}"
        if collects_notes:
            _NOTES.add(host, json.dumps([*json.loads(_NOTES.get(host) or "[]"), *notes]))
        else:
            # As ansible.builtin.debug does.
            shown["_ansible_verbose_always"] = True
    return shown


def take_notes() -> list[str]:
    """Return one line for each note that has been collected, with its hosts, and forget them."""
    by_form: dict[str, dict[str, str]] = {}
    for host, notes in sorted(_NOTES.all().items()):
        for note in json.loads(notes):
            by_form.setdefault(note.replace(host, "\0"), {})[host] = note
    _NOTES.clear()
    lines = []
    for form, by_host in by_form.items():
        text = form.replace("\0", "HOST") if len({*by_host.values()}) > 1 else next(iter(by_host.values()))
        lines.append(f"{compact_hosts(list(by_host))}: {text}")
    return lines


def with_installation(result: Mapping[str, Any], installed: Mapping[str, Any]) -> dict[str, Any]:
    """Return a result of ``prepare_node`` with that of the package manager, which has run before it."""
    joined = dict(result)
    if installed.get("changed"):
        joined["changed"] = True
        joined[SYSTEM_CHANGES] = [*installed[SYSTEM_CHANGES], *result.get(SYSTEM_CHANGES, ())]
        if not result.get("failed"):
            joined["notes"] = [*installed["notes"], *result["notes"]]
    if installed.get("diff"):
        joined["diff"] = [installed["diff"], *result.get("diff", ())]
    if installed.get("warnings"):
        joined["warnings"] = [*installed["warnings"], *(result.get("warnings") or ())]
    return joined
