# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the stored configurations and the guard of a node mean for the steps of a role."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ..agent.commit_confirm.guard import guard_of_other_run
from ..agent.earlier_runs import last_configuration
from ..agent.last_applied import MODULE_ORDER, has_configuration
from ..cluster.inside import AS_NODE, FoundInside
from ..netfilter.errors import NetfilterError
from ..reconcile.owner import is_followed_node
from ..state_dir import DEFAULT_PATH, StateDir
from .module_exit import outcome_of

#: It has ``name``, ``module`` and ``options``.
Step = Mapping[str, Any]
#: The values of ``state`` with which a module writes.
_WRITING = (None, "present", "absent")


def update_stored(steps: Sequence[Step]) -> list[str]:
    """Switch ``remember`` on for each module that has a last-applied configuration, and return these modules.

    Otherwise healing would bring the older input back.
    """
    remembering = []
    for step in steps:
        options = step["options"]
        if step["module"] not in MODULE_ORDER or options.get("saves") or options.get("state") not in _WRITING:
            continue
        # The module reports an invalid directory.
        with suppress(NetfilterError):
            if has_configuration(StateDir(options.get("state_dir") or DEFAULT_PATH), step["module"]):
                options["remember"] = True
                remembering.append(step["name"])
    return remembering


def other_guard(steps: Sequence[Step]) -> dict[str, Any]:
    """Return the result of ``guard_of_other_run`` for the first module that has one."""
    places = {(step["options"].get("state_dir"), step["options"].get("guard")): None for step in steps
              if step["module"] in MODULE_ORDER and not step["options"].get("saves")}
    return next(filter(None, (guard_of_other_run(*place) for place in places)), {})


def has_new_cluster(module: str, params: Mapping[str, Any]) -> bool:
    """Return whether a run must store another cluster file. That saves to plan the rules of many Services twice."""
    # A file on the node has no known hash.
    if not params["remember"] or params["state"] != "present" or not params["cluster_sha256"]:
        return False

    def compare() -> dict[str, Any]:
        state_dir = StateDir(params["state_dir"])
        # A followed node keeps its file.
        return {"is_new": not is_followed_node(state_dir)
                and last_configuration(state_dir, module).cluster_sha256 != params["cluster_sha256"]}

    return bool(outcome_of(compare, params)[0].get("is_new"))


def kept_hosts(state_dir: str, module: str) -> dict[str, list[str]]:
    """Return the addresses of the hosts that a module's runs have read. Raises ``NewerFormatError``, ``ValueError``."""
    found = FoundInside.from_kept(last_configuration(StateDir(state_dir), module).kept or {}) or FoundInside()
    return {name.removeprefix(AS_NODE): sorted(host.nodes) for name, host in found.hosts.items()}
