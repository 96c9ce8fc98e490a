# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps an item of a loop from removing what the other items write.

The loop can be the task's own, or that of an ``include_tasks`` or ``include_role`` around it. A task still replaces its
list if its loop only selects the node, or if no item can have other entries.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from ansible.errors import AnsibleActionFail

from ....module_utils.runs.arguments import ARGUMENTS
from ...common.runtime.private_names import parents_of
from ...common.variables.references import References

#: The options that list the entries of a module.
ENTRY_OPTIONS = {"kube_nat_chains": ("services", "endpoint_slices"), "calico_masq": ("pools",),
                 "floating_ip": ("mappings", "objects"), "service_loop_block": ("cidrs", "bgp_configuration"),
                 "calico_host_ips": ("addresses",), "egress_nat": ("entries",), "ingress_filter": ("entries",)}


def loop_options(task: Any, module: str, options: Mapping[str, Any], variables: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options that a loop adds to a task. ``variables``: those of the task, with their templates.

    Raises ``AnsibleActionFail`` if the items would replace each other, because the module has no single entries.
    """
    if "exclusive" in options or options.get("state", "present") not in ("present", "absent") or options.get("saves"):
        return {}
    of_loops = _loop_variables(task, variables)
    if not of_loops:
        return {}
    lists = [name for name in ENTRY_OPTIONS[module] if name in options]
    if "exclusive" not in ARGUMENTS[module]["argument_spec"]:
        if options.get("refuse") != [] and _replaces_other_items(task, lists, options, variables, of_loops):
            raise AnsibleActionFail(f"{lists[0]}: each item of this loop would replace all rules of {module}. Nothing "
                                    "was written. Put all entries into one task. If this is intended, give the task "
                                    "refuse: []")
        return {}
    if lists:
        # A list can also get the item through a fact or a lookup, and an included file can have further tasks.
        may_differ = bool(_words_in(task, lists, variables)) or _is_in_included_loop(task)
    else:
        # One export for all items stays the whole input, or the module would no longer follow the cluster.
        may_differ = bool(of_loops & _words_in(task, options.keys() & {"cluster"}, variables))
    return {"exclusive": False} if may_differ else {}


def _replaces_other_items(task: Any, lists: Collection[str], options: Mapping[str, Any], variables: Mapping[str, Any],
                          of_loops: set[str]) -> bool:
    """Return whether the items of a loop give different lists to the same node and families."""
    if task.delegate_to or of_loops & _words_in(task, options.keys() & {"families"}, variables):
        return False
    return bool(of_loops & _words_in(task, lists, variables))


def _is_in_included_loop(task: Any) -> bool:
    return any("ansible_loop_var" in parent.vars for parent in parents_of(task))


def _loop_variables(task: Any, variables: Mapping[str, Any]) -> set[str]:
    """Return the variables of all loops around a task, except of one whose items are the hosts of ``delegate_to``."""
    names: set[str] = set()
    for scope in (variables, *(parent.vars for parent in parents_of(task))):
        item = scope.get("ansible_loop_var")
        if item and not (task.delegate_to and scope.get(item) == task.delegate_to):
            names.update([item, "ansible_loop", scope.get("ansible_index_var", item)])
    return names


def _words_in(task: Any, options: Collection[str], variables: Mapping[str, Any]) -> set[str]:
    """Return the words in the templates of some options, also those of the variables that they use."""
    source = task.get_ds() or {}
    arguments = source.get(task.action)
    # An option can also come from one template for all, or from elsewhere in the task.
    elsewhere = [arguments, task.module_defaults, *(source.get(key) for key in ("args", "action", "local_action"))]
    templates = [arguments[name] if isinstance(arguments, Mapping) and name in arguments else elsewhere
                 for name in options]
    return References().of([""], [{"": templates}, variables])
