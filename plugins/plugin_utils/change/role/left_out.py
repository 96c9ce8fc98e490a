# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Fails a run that has left an egress entry out, after it has written all else on all hosts."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ....module_utils.reconcile.result import LEFT_OUT
from ...common.command_state import STATE
from ...common.runtime.private_names import hide_source
from ..journal.entries import enter
from ..journal.records import Noted
from ..look.modules import NodeModules

if TYPE_CHECKING:
    from .judging import PlayHosts



def note_left_out(modules: NodeModules) -> None:
    """Note the errors in the results of a look."""
    if errors := [modules.options(module).name_variables(text) for module, result in modules.results().items()
                  for text in result.get(LEFT_OUT, ())]:
        STATE.left_out_entries.set(modules.host, ". ".join(errors))


def has_left_out() -> bool:
    """Return whether a host has such an error."""
    return bool(STATE.left_out_entries.all())


def failing_hosts(hosts: PlayHosts) -> list[str]:
    """Return those that fail now. A whole batch of ``serial`` that fails ends the play, so only the last one may."""
    errors = STATE.left_out_entries.all()
    if not errors or (hosts.is_in_order and hosts.remaining[-1] not in hosts.batch):
        return []
    return [host for host in hosts.batch if host in errors] or list(hosts.batch[:1])


def fail_left_out(host: str, hosts: PlayHosts, task: Any) -> dict[str, Any]:
    """Return the result of the task. It also has the errors of earlier batches."""
    lines = [f"{name}: all else is up to date, but an entry is left out. {error}"
             for name, error in STATE.left_out_entries.all().items() if name == host or name not in hosts.batch]
    enter(Noted(lines))
    hide_source(task)
    return {"failed": True, "msg": ". ".join(lines)}
