# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Saves a snapshot of the cluster for a role or a playbook."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleError

from ....module_utils.pods.selection import pod_selectors
from ..runtime.inner_action import load_action
from ..terminal import show_warning
from ..variables.blank_variables import blanks_in_cluster
from ..variables.entry_lists import parts_of
from ..variables.expect_variables import names_namespace
from ..variables.host_variables import variables_by_host
from ..variables.resolver import given_value
from ..variables.settings import EGRESS, OF_NODE_CLUSTER, Variables, snapshot_options
from .cluster_source import cluster_source
from .node_cluster import shared_files

_MAPPINGS = "calico_nat_floating_ip_mappings"


def save_snapshot(action: Any, variables: Variables, arguments: Mapping[str, Any],
                  names: Mapping[str, str] | None = None, preview: object = None) -> dict[str, Any]:
    """Return the result of ``cluster_snapshot``. ``arguments``: its source and the options that no user sets.

    ``names``: the variables of those options that do not come from the usual one. ``preview``: the attribute of that
    name of the action plugin.
    """
    options = snapshot_options(arguments, variables)
    options.variables.update(names or {})
    inner = load_action(action, "cluster_snapshot", "cluster_snapshot", options.values)
    inner.preview, start = preview, time.time()
    inner.has_mappings = arguments.get("api") is not None and any(
        _needs_pods(of_host) for _host, of_host in variables_by_host(variables))
    try:
        snapshot = dict(inner.run(task_vars=variables.raw))
    except AnsibleActionFail as error:
        raise AnsibleActionFail(options.name_variables(error.message)) from None
    blanks = list(blanks_in_cluster(options.variables["objects"], arguments.get("objects") or ()))
    if blanks and "sha256" in snapshot:
        snapshot["blanks"] = [blank._asdict() for blank in blanks]
    return {**snapshot, "read_at": start} if arguments.get("api") is not None else snapshot


def _needs_pods(of_host: Variables) -> bool:
    return (any(map(of_host.raw.get, (_MAPPINGS, *parts_of(_MAPPINGS, of_host.raw))))
            or names_namespace(of_host.raw, of_host.get) or _has_egress_of_pods(of_host))


def _has_egress_of_pods(of_host: Variables) -> bool:
    try:
        return any(pod_selectors(of_host.get(name)) for name in (EGRESS, *parts_of(EGRESS, of_host.raw)))
    except AnsibleError:
        # The list can need variables that only the task of its host has.
        return True


def save_node_cluster(action: Any, variables: Variables, arguments: Mapping[str, Any],
                      preview: object = None) -> dict[str, Any]:
    """Return the snapshot of ``node_cluster``; an empty result if each host has its own input."""
    paths = shared_files(action, variables)
    if not paths:
        if variables.raw.get("nodenet_select"):
            show_warning("nodenet_select is ignored, because the hosts do not share one cluster. Set "
                         "nodenet_cluster_file, or the same node_cluster for all hosts")
        return {}
    source = cluster_source({"file": paths, "select": given_value("nodenet_select", variables.read("nodenet_select"))})
    snapshot = save_snapshot(action, variables, {**source, "allow_empty": True, **arguments},
                             {"file": "node_cluster"}, preview)
    return snapshot if preview else {**snapshot, OF_NODE_CLUSTER: paths}
