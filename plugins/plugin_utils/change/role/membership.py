# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the hosts that a use of a role leaves out, because they are no Nodes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail

from ...common.cluster.host_nodes import is_named
from ...common.node.membership import lacks_node, note_host
from ...common.node.rule_request import module_cluster
from ...common.run_store import run_folder
from ...common.runtime.time_limit import NodeTimeout, set_timeout
from ...common.terminal import show_warning
from ...common.variables.kubespray import kubespray_node_name
from ...common.variables.settings import KUBE_PROXY, Options, Variables, cluster_option
from .cluster import read_snapshot

_NAMES = ("kube_nat_node_name", "calico_nat_node_name", "node_name")


def is_left_out(action: Any, variables: Variables, modules: Mapping[str, Options]) -> bool:
    """Return whether the host of a task gets nothing, and note that. Raises ``AnsibleError`` and ``ValueError``.

    ``modules``: the options of those that the use runs. Without any, the variables name the export.
    """
    set_timeout(action, str(variables.raw["inventory_hostname"]), NodeTimeout.of(variables, 0, has_guard=False))
    if modules:
        is_left = any(_gets_nothing(action, variables, options) for options in modules.values())
    else:
        is_left = _gets_nothing_without_modules(action, variables)
    note_host(str(variables.raw["inventory_hostname"]), is_left)
    return is_left


def _gets_nothing(action: Any, variables: Variables, options: Options) -> bool:
    return lacks_node(action, variables, options) and not _is_named(variables, options)


def _gets_nothing_without_modules(action: Any, variables: Variables) -> bool:
    """Such a use can prepare machines before their cluster exists, so it goes on if there is no export yet."""
    variable = next(filter(variables.read, _NAMES), _NAMES[-1])
    options = Options({"node_name": variables.read(variable) or kubespray_node_name(variables.get)},
                      {"node_name": variable})
    if _is_named(variables, options):
        return False
    try:
        variables, options.values["cluster"] = with_export(action, variables)
        module_cluster(action, variables, options)
    except AnsibleActionFail as error:
        show_warning(f"All hosts count as Nodes, because the cluster cannot be read: {error.message}")
        return False
    return lacks_node(action, variables, options)


def with_export(action: Any, variables: Variables) -> tuple[Variables, Any]:
    """Return the variables and the option ``cluster`` for a use without modules. Raises ``AnsibleActionFail``."""
    if snapshot := read_snapshot(action, variables, None, run_folder(), "Nodes"):
        variables = variables.with_values({"node_cluster": [snapshot["path"]]})
    return variables, cluster_option(KUBE_PROXY, variables)


def _is_named(variables: Variables, options: Options) -> bool:
    return is_named(str(variables.raw["inventory_hostname"]), options.values.get("node_name"),
                    variables.raw.get(options.variables.get("node_name", "")))
