# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Enters a command that may write in the log, and replaces the last result, before Ansible runs its first task.

A command can fail or be cancelled long before the first task of a role: while Ansible gathers facts, runs other plays,
or validates the arguments of the role. No task or callback plugin of a role runs that early. So a filter in the path of
an import starts this code while Ansible parses the playbook. Behind a dynamic include, that is when the role is loaded.
"""

from __future__ import annotations

import os
from contextlib import suppress
from functools import cache
from typing import Any

import ansible.constants as C
from ansible import context
from ansible.errors import AnsibleError
from ansible.inventory.helpers import get_group_vars
from ansible.template import Templar

from ...common.files import remove_empty_report_folder
from ...common.runtime.private_names import inventory_of, role_name_of
from ...common.runtime.running_playbook import observe_events
from ...common.variables.resolver import PLAYBOOK
from ...common.variables.settings import Variables
from ..journal.entries import all_entries
from ..journal.records import CommandBegun
from ..journal.result import APPLY, REMOVE, ROLE, ROLLBACK
from ..write import runs
from ..write.early_result import EarlyResult
from ..write.saved.log import LOG, read_log
from .playbook_uses import RoleUse, tasks_in
from .request import REQUEST, RoleRequest

_FOLLOW = "follow"
#: The commands that save no result, and those that do.
_WITHOUT_RESULT, _WITH_RESULT = (_FOLLOW, "ipvs_cleanup"), (APPLY, REMOVE, ROLLBACK)


@cache
def watch_playbook() -> None:
    """Let the playbook that Ansible is parsing enter itself. A check writes nothing, and hides no write."""
    if not context.CLIARGS.get("check"):
        observe_events(_PlaybookStart().observe)


class _PlaybookStart:
    """Follows the events of Ansible's main process."""

    def __init__(self) -> None:
        #: What was entered before it was certain that a task would follow.
        self._early: EarlyResult | None = None
        self._is_new_folder = self._has_entered = self._has_follow = False

    def observe(self, event: str, subject: Any) -> None:
        if event == "v2_playbook_on_start":
            self._has_entered = False
            self._start(subject.get_plays())
            if self._has_entered:
                runs.note_early_entry()
        elif event == "v2_playbook_on_task_start":
            self._start_task(subject)
        elif event == "v2_playbook_on_stats" and self._early:
            self._end(self._early, has_failed=any([*subject.failures.values(), *subject.dark.values()]))
            self._early = None

    def _start(self, plays: list[Any]) -> None:
        for play in plays:
            if (playbook := play.vars.get(PLAYBOOK)) in (*_WITH_RESULT, *_WITHOUT_RESULT):
                self._enter(RoleUse(play, None, 0), playbook)
                return
            for task in tasks_in(play.compile()):
                if command := _command_of(task):
                    self._enter(RoleUse(play, task, 0), command)
                    return

    def _start_task(self, task: Any) -> None:
        if role_name_of(task) == f"metal.nodenet.{_FOLLOW}" and not (self._has_follow or task.check_mode):
            self._has_follow = True
            self._enter(RoleUse(task.get_play(), task, 0), _FOLLOW)
        elif not self._has_entered and (command := _command_of(task)):
            self._enter(RoleUse(task.get_play(), task, 0), command)

    def _enter(self, use: RoleUse, command: str) -> None:
        hosts = _hosts_of(use)
        if not hosts:
            return
        variables = _variables(use, hosts[0])
        if not (folder := runs.log_directory(variables)):
            return
        is_new_folder, self._has_entered = not os.path.exists(folder), True
        runs.enter_command(folder, command)
        if command not in _WITHOUT_RESULT:
            everyone = list(inventory_of(use.play.get_variable_manager()).hosts)
            self._early, self._is_new_folder = EarlyResult(command, hosts, folder, everyone), is_new_folder

    def _end(self, early: EarlyResult, has_failed: bool) -> None:
        """Take back what no task has followed, as with ``--tags``, or if a task has set another ``nodenet_dir``."""
        folders = {record.folder for record, _host in all_entries() if isinstance(record, CommandBegun)}
        if early.folder in folders:
            return
        if has_failed and not folders:
            runs.enter_failure(early.folder, early.command)
            early.fail()
            return
        early.withdraw()
        if not self._has_follow:
            runs.withdraw_command(early.folder, early.command)
        if self._is_new_folder and not read_log(early.folder).commands:
            remove_empty_report_folder(early.folder, LOG)


def _command_of(task: Any) -> str:
    """Return the command that a task begins, if it is the first of a role that may write."""
    if task.check_mode or not role_name_of(task).startswith("metal.nodenet."):
        return ""
    if task.action == "metal.nodenet._change_step" and task.args.get("step") == "look":
        request = RoleRequest(**task.get_vars().get(REQUEST, {}))
        return "" if request.plan_name else REMOVE if request.removes else ROLE
    entry_point = task.args.get("validate_args_context", {}).get("argument_spec_name")
    return {"main": ROLE, "remove": REMOVE}.get(entry_point, "")


def _hosts_of(use: RoleUse) -> list[str]:
    """Return the hosts of a play, or all within ``--limit`` if these are not known yet."""
    inventory, mismatch = inventory_of(use.play.get_variable_manager()), C.HOST_PATTERN_MISMATCH
    # An earlier play may still create the group. Otherwise Ansible warns when the play starts.
    C.HOST_PATTERN_MISMATCH = "ignore"
    try:
        return use.hosts() or [host.name for host in inventory.get_hosts("all", ignore_restrictions=True)]
    finally:
        C.HOST_PATTERN_MISMATCH = mismatch
        inventory.clear_caches()


def _variables(use: RoleUse, name: str) -> Variables:
    manager = use.play.get_variable_manager()
    host = inventory_of(manager).get_host(name)
    values = {**get_group_vars(host.get_groups()), **host.get_vars(), **manager.extra_vars}
    # Ansible itself reports a file in group_vars or host_vars that cannot be read.
    with suppress(AnsibleError):
        values = manager.get_vars(play=use.play, host=host, task=use.task)
    return Variables(values, Templar(loader=use.play.get_loader(), variables=values))
