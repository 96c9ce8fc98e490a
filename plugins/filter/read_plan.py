# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filter ``metal.nodenet.read_plan``."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleFilterError

from ..module_utils.agent.last_applied import MODULE_ORDER
from ..module_utils.cluster.file import ClusterFileError
from ..module_utils.stored.format import StateError
from ..plugin_utils.change.pin import plan_file


def read_plan(path: str, host: str = "", snapshot: str = "") -> dict[str, Any]:
    """Return what a playbook needs to enforce a plan.json."""
    try:
        plan = plan_file.read_plan(path)
        plan["snapshot"]["path"] = plan_file.snapshot_path(plan, path)
        same_input = plan_file.is_planned_input(plan, snapshot)
    except (StateError, ClusterFileError, OSError) as error:
        raise AnsibleFilterError(str(error)) from None
    expected = plan["hosts"].get(host)
    return {"created": plan.get("created", ""), "sha256": plan["snapshot"].get("sha256") or "",
            "same_input": same_input,
            # Modules that are not in the plan must not change anything.
            "expected": {**dict.fromkeys(MODULE_ORDER, ""), **expected} if expected else {}}


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the filters by name."""
        return {"read_plan": read_plan}
