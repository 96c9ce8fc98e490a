# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What a role or a playbook asks the role ``node`` to do. It passes this as the variable ``fleet_request``."""

from __future__ import annotations

from typing import Any, NamedTuple

from ...common.runtime.private_names import inherited_tags
from ...common.selection.tags import CALICO_NAT, KUBE_NAT, parts_of_role, tags_of_part
from ...common.variables.settings import Variables

REQUEST, NODE = "fleet_request", "node"


class RoleRequest(NamedTuple):
    """One use of the role."""

    #: ``node``, or the only part to run.
    role: str = NODE
    #: Delete everything that these parts have created.
    removes: bool = False
    #: The use is the whole change, so it needs all its hosts, and all modules of its plan.
    is_whole_change: bool = False
    #: The use only judges the hosts for a later play.
    is_first_play: bool = False
    #: The use makes a plan of its own, whose files have this name.
    plan_name: str = ""
    #: What the records of the controller call the command.
    command: str = "role"

    @property
    def kind(self) -> str:
        """What tells this use from others whose verdicts mean nothing for it."""
        if self.plan_name:
            return self.plan_name
        return f"{self.role}_removal" if self.removes else self.role

    @property
    def joins_review(self) -> bool:
        """Whether a check of this use is a part of the command's review."""
        return self.kind in (NODE, KUBE_NAT, CALICO_NAT)

    def selected_parts(self, task: Any, variables: Variables) -> list[str]:
        """Return the parts that Ansible would run if each were a task with its tag, in the place of this task."""
        only, skipped = (set(variables.get(f"ansible_{name}_tags") or ()) for name in ("run", "skip"))
        parts = parts_of_role(self.role)
        if only <= {"all"} and not skipped:
            return parts
        selected = []
        for part in parts:
            tagged = task.copy()
            tagged.tags = [*inherited_tags(task), *tags_of_part(part)]
            if tagged.evaluate_tags(only or {"all"}, skipped, all_vars=variables.raw):
                selected.append(part)
        return selected
