# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Notes on the controller that an apply has not succeeded, for the playbook rollback.

The note is written before the first task, and removed after a success. So it also stays if the controller is killed.
No task could do that: Ansible can fail before the first one, and none knows that it is the last.
"""

from __future__ import annotations

import atexit
import time
from typing import Any

from ansible import context
from ansible.errors import AnsibleError
from ansible.inventory.helpers import get_group_vars
from ansible.plugins.callback import CallbackBase
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.write import runs
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.resolver import PLAYBOOK
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import Variables

DOCUMENTATION = r"""
name: nodenet_attempts
type: aggregate
short_description: Note an apply that has not succeeded
description:
  - Keeps the playbook rollback from undoing an earlier run after an apply that has failed before it armed a guard.
"""


class CallbackModule(CallbackBase):
    """Note each apply as a failed attempt until it has succeeded."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "nodenet_attempts"

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        #: The file and line of the first play of apply. A user's playbook can import it several times.
        self._first_play = ""
        #: The directory and the hosts of each note.
        self._noted: list[tuple[str, list[str]]] = []

    def v2_playbook_on_start(self, playbook: Any) -> None:
        """Prepare for an apply that never starts, as with an invalid ``nodenet_hosts`` or after a failed play."""
        if play := next(filter(_is_real_apply, playbook.get_plays()), None):
            atexit.register(self._note, play, "all")

    def v2_playbook_on_play_start(self, play: Any) -> None:
        """Note the attempt for the hosts of the play."""
        if _is_real_apply(play) and self._first_play in ("", play.get_path()):
            atexit.unregister(self._note)
            self._first_play = play.get_path()
            self._note(play, play.hosts)

    def v2_playbook_on_stats(self, stats: Any) -> None:
        """Remove the note if no host has failed."""
        for folder, hosts in self._noted:
            if not any(stats.failures.get(host) or stats.dark.get(host) for host in hosts):
                runs.note_attempt(folder, hosts, None)
        self._noted = []

    def _note(self, play: Any, pattern: Any) -> None:
        hosts = play.get_variable_manager()._inventory.get_hosts(pattern)
        if not hosts:
            return
        folder = runs.attempts_directory(_variables(play, hosts[0]), may_create_default=True)
        names = [host.name for host in hosts]
        runs.note_attempt(folder, names, runs.FailedAttempt("apply", time.time()))
        self._noted.append((folder, names))


def _is_real_apply(play: Any) -> bool:
    return play.vars.get(PLAYBOOK) == "apply" and not context.CLIARGS.get("check")


def _variables(play: Any, host: Any) -> Variables:
    manager = play.get_variable_manager()
    try:
        values = manager.get_vars(play=play, host=host)
    except AnsibleError:
        # A file in group_vars or host_vars cannot be read. Ansible reports that itself.
        values = {**get_group_vars(host.get_groups()), **host.get_vars(), **manager.extra_vars}
    return Variables(values, Templar(loader=play.get_loader(), variables=values))
