# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filter ``metal.nodenet.node_hosts``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ansible import context
from ansible.errors import AnsibleFilterError

from ..plugin_utils.common.runtime.running_playbook import load_callbacks, running_playbook
from ..plugin_utils.common.selection.host_pattern import pattern_problem
from ..plugin_utils.common.selection.whole_playbook import selection_problem
from ..plugin_utils.common.terminal import show_warning
from ..plugin_utils.common.variables import kubespray


def node_hosts(groups: Mapping[str, Sequence[str]], pattern: Any = None, required: bool = False,
               is_slice: bool = False) -> Any:
    """Return the pattern of the user, or else one for all nodes."""
    # These options run no play, so earlier plays have not added their hosts.
    runs_plays = not any(context.CLIARGS.get(name) for name in ("syntax", "listtasks", "listtags", "listhosts"))
    if runs_plays:
        _prepare_play()
    if runs_plays and required:
        problem = "" if pattern is None else pattern_problem(groups, pattern, context.CLIARGS.get("subset"))
        if not groups["all"] and (problem or pattern is None):
            raise AnsibleFilterError("The inventory has no hosts. If Ansible could not read it, a warning above shows "
                                     "the reason")
        if problem and not is_slice:
            raise AnsibleFilterError(f"{problem}. Correct it, or set nodenet_slice: true in a slice of a job")
        if problem:
            show_warning(f"{problem}. This is no error, because the run is a slice")
    return kubespray.node_hosts(groups) if pattern is None else pattern


def _prepare_play() -> None:
    """Do what must happen before the first task, even if options skip all tasks."""
    playbook = running_playbook()
    if playbook:
        load_callbacks(playbook)
    if problem := selection_problem(playbook):
        raise AnsibleFilterError(problem)


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Any]:
        """Return the filters by name."""
        return {"node_hosts": node_hosts}
