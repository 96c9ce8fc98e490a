# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entry point of the commands ``outlook``, ``preview``, ``offer``, ``inside`` and ``sources``.

Only the last can change a node.
"""

from __future__ import annotations

import gc
import json
from collections.abc import Sequence
from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ..agent.held_sources import hold_sources, missing_sources, release_sources
from ..inside.detect import shown_by_host
from ..node_state.from_kernel import KernelState
from ..review import preview
from ..review.outlook import outlook
from ..runs.module_exit import exit_with
from ..runs.module_run import validated_run
from ..runs.stored_steps import kept_hosts
from ..state_dir import DEFAULT_PATH
from .node_offer import node_offer


def main() -> None:
    """Run the command whose argument is set: ``request`` for a preview, another one, or else ``runs``."""
    module = AnsibleModule({"runs": {"type": "list", "elements": "dict"},
                            "compares_all": {"type": "bool", "default": False},
                            "edits": {"type": "dict"},
                            "effects": {"type": "dict"},
                            "expectations": {"type": "raw"},
                            "inside": {"type": "dict"},
                            "offer": {"type": "dict"},
                            "sources": {"type": "dict"},
                            "request": {"type": "str", "no_log": True}}, supports_check_mode=True)
    # A run creates many small objects and no reference cycles, so garbage collection only costs time.
    gc.disable()
    params = module.params
    if params["request"]:
        exit_with(module, lambda: preview.preview_this_node(preview.PreviewRequest(*json.loads(params["request"]))))
    if params["offer"]:
        exit_with(module, lambda: node_offer(params["offer"]))
    if params["sources"]:
        exit_with(module, lambda: _sources(**params["sources"]))
    if params["inside"]:
        exit_with(module, lambda: _inside(**params["inside"]))
    runs = [validated_run(run["module"], run["options"]) for run in params["runs"]]
    exit_with(module, lambda: outlook(runs, params["compares_all"], params["expectations"], params["edits"],
                                      params["effects"]))


def _sources(action: str, addresses: Sequence[str], state_dir: str) -> dict[str, Any]:
    """Return the addresses that the filter lacks, or those that it has begun or ceased to hold."""
    if action == "ask":
        return {"changed": False, "addresses": missing_sources(addresses)}
    changed = (hold_sources if action == "hold" else release_sources)(state_dir, addresses)
    return {"changed": bool(changed), "addresses": changed}


def _inside(modules: Sequence[str], state_dir: str = DEFAULT_PATH) -> dict[str, Any]:
    """Return what the node shows to the other hosts of its play, and the hosts that all of some modules have kept."""
    hosts = [set(kept_hosts(state_dir, module)) for module in modules]
    return {"changed": False, "inside": list(shown_by_host(KernelState(read_only=True))),
            "kept_hosts": sorted(set.intersection(*hosts)) if hosts else []}
