# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides before each write, for the roles and for apply, whether a verdict covers it."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any

from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.validation import check_type_list

from ....module_utils.trace.compare.effects import LOSSES
from ...common.host_notes import HostNotes
from ...common.runtime.private_names import hide_source
from ...common.variables.settings import Options
from ..judge.gate import Gate
from .host_record import HostRecord, digest_of

#: For each host of a refused run: the message, and whether a task of that host has failed with it.
_REFUSALS = HostNotes("refusals")
#: The error of each such host. Ansible prints it for every host, so the summary has the refusal itself.
STOPPED = "The summary above says why this run stops"


def clear_for_writing(module: str, options: Options, record: HostRecord, gate: Gate, is_pinned: bool,
                      has_expectations: bool = False) -> None:
    """Change the options of a module so that it writes nothing that no verdict has approved.

    ``is_pinned``: the run must write only what a plan has shown.
    """
    if record.approved.get(module) == judged_digest(options):
        leave_to_verdict(module, options, gate)
        options.values.pop("keep_reachable", None)
        if options.values.get("cluster") and module in record.followed:
            options.values["expect_followed"] = record.followed[module]
        return
    # No verdict has seen these options. The module judges them alone, and knows no accepted names.
    refused = list(gate.refused_by(module))
    if has_expectations:
        # It cannot check them, and any loss may break one.
        refused.append(LOSSES)
    if refused:
        if not options.values.get("refuse"):
            options.variables["refuse"] = "nodenet_refuse" if gate.refused_by(module) else "node_expect"
        options.values["refuse"] = list(dict.fromkeys([*check_type_list(options.values.get("refuse") or []), *refused]))
    if is_pinned:
        # This is the checksum of a plan without changes.
        options.values["expect_plan"], options.variables["expect_plan"] = "", "nodenet_plan"


def leave_to_verdict(module: str, options: Options, gate: Gate) -> None:
    """Keep a module from refusing what the gate refuses. It knows neither the other modules nor the other nodes."""
    if own := options.values.get("refuse"):
        options.values["refuse"] = [effect for effect in check_type_list(own) if effect not in gate.refused_by(module)]


def judged_digest(options: Options) -> str:
    """Return a hash of the options that decide which rules a module writes."""
    return digest_of({**options.values, "guard": None, "review": None})


def note_refusal(hosts: Iterable[str], message: str) -> None:
    """Stop all later writes on these hosts. With ``serial`` or the strategy ``free``, some have left the role."""
    for host in hosts:
        _REFUSALS.add(host, json.dumps([message, False]))


def take_refusal(host: str) -> str:
    """Return the refusal with which the running task of a host must fail; empty if there is none."""
    message, _has_failed = _refusal_of(host)
    if message:
        _REFUSALS.add(host, json.dumps([message, True]))
    return message


def is_refused(host: str) -> bool:
    """Return whether later writes on a host are stopped."""
    return host in _REFUSALS


def stop_if_refused(host: str, task: Any) -> None:
    """Raise ``AnsibleActionFail`` if the run of a host was refused. ``task``: Ansible's object."""
    if take_refusal(host):
        hide_source(task)
        raise AnsibleActionFail(STOPPED)


def forget_handled_refusal(host: str) -> None:
    """Let a role begin again on a host that has failed with a refusal, which its play has rescued or ignored."""
    _message, has_failed = _refusal_of(host)
    if has_failed:
        _REFUSALS.discard(host)


def _refusal_of(host: str) -> tuple[str, bool]:
    message, has_failed = json.loads(_REFUSALS.get(host) or '["", false]')
    return message, has_failed
