# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The options that a playbook or the role ``node`` imposes on a module, whatever the variables of its role say."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Any

from ansible.module_utils.common.validation import check_type_list
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import DEFAULT_PATH
from ansible_collections.metal.nodenet.plugins.plugin_utils.kubespray import kubespray_options


def imposed_options(module: str, arguments: Mapping[str, Any], value: Callable[[str], Any], extra: Collection[str],
                    warn: Callable[[str], None]) -> dict[str, Any]:
    """Return the options that replace those of a task, and warn about variables that lose their effect.

    ``value`` returns the value of a variable, or None. ``extra``: the names of the extra variables.
    """
    role = "kube_nat" if module == "kube_nat_chains" else "calico_nat"
    wanted, options = value("fleet_options") or {}, kubespray_options(arguments, value)
    state_dir = value("node_agent_dir")
    if state_dir:
        ignored = {f"{role}_state_dir": arguments.get("state_dir")}
        if value("persistence_state_dir") not in (None, DEFAULT_PATH):
            ignored["persistence_state_dir"] = value("persistence_state_dir")
        for name in (name for name, path in ignored.items() if path != state_dir and name not in extra):
            warn(f"{name}: {ignored[name]} is ignored, because modules, guard and node agent must share one directory. "
                 "Set node_state_dir instead")
        if f"{role}_state_dir" not in extra:
            options["state_dir"] = state_dir
    if wanted.get("guard"):
        if arguments.get("guard"):
            warn(f"guard: {arguments['guard']} is ignored, because this playbook arms its own guard. To use yours, set "
                 "nodenet_commit_confirm: false")
        options["guard"] = wanted["guard"]
    if wanted.get("show_effects"):
        options["refuse"] = []
    elif wanted.get("refuse"):
        options["refuse"] = [*check_type_list(arguments.get("refuse") or []), *check_type_list(wanted["refuse"])]
    if wanted.get("review") and role == "kube_nat":
        options["review"] = True
    return options
