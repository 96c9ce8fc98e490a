# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The entry point of the commands that roles and playbooks run on a node, and that are no modules."""

from __future__ import annotations

import gc
import json
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..agent.modules import MODULES
from ..felix.entries.task import with_single_entries
from ..felix.floating_ips.entries import FLOATING_IP_ENTRIES
from ..felix.masquerade.entries import MASQUERADE_ENTRIES
from ..felix.service_loops.entries import SERVICE_LOOP_ENTRIES
from . import preview
from .module_exit import exit_with
from .outlook import outlook
from .run_module import check_module

_ENTRIES = {"calico_masq": MASQUERADE_ENTRIES, "floating_ip": FLOATING_IP_ENTRIES,
            "service_loop_block": SERVICE_LOOP_ENTRIES}


def main() -> None:
    """Run the command."""
    module = AnsibleModule({"command": {"type": "str"}, "runs": {"type": "list", "elements": "dict"},
                            "compares_all": {"type": "bool", "default": False},
                            "request": {"type": "str", "no_log": True}}, supports_check_mode=True)
    # A run creates many small objects and no reference cycles, so garbage collection only costs time.
    gc.disable()
    params = module.params
    if params["command"] == "preview":
        exit_with(module, lambda: preview.preview_this_node(preview.PreviewRequest(*json.loads(params["request"]))))
    if params["command"] == "outlook":
        runs = [(_definition(run["module"]), _validated(run).validated_parameters) for run in params["runs"]]
        exit_with(module, lambda: outlook(runs, params["compares_all"]))
    results = {}
    for run in params["runs"]:
        checked = _validated(run)
        # A module with invalid options is left to run alone.
        if checked.error_messages:
            break
        results[run["module"]] = check_module(_definition(run["module"]), checked.validated_parameters)
        if results[run["module"]].get("failed"):
            break
    module.exit_json(changed=False, checked=results)


def _validated(run: dict[str, Any]) -> Any:
    return ArgumentSpecValidator(**MODULES[run["module"]].options.module_arguments()).validate(run["options"])


def _definition(name: str) -> Any:
    return with_single_entries(MODULES[name], _ENTRIES[name]) if name in _ENTRIES else MODULES[name]
