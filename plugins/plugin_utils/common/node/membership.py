# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether a host gets anything. If the export has Nodes, only a host that is one of them does.

A machine that has not joined yet counts if the user has given it a name. The command fails at its end if it has left
out all its hosts.
"""

from __future__ import annotations

import atexit
from typing import Any

from ansible.errors import AnsibleActionFail

from ..cluster.host_nodes import is_decision, node_candidates, node_index
from ..command_state import STATE
from ..report.host_ranges import compact_hosts
from ..report.results import error_of
from ..runtime.failed_exit import exit_with_error
from ..runtime.private_names import remove_sent_files, task_of
from ..runtime.python import run_on_node
from ..variables.settings import Options, Variables
from .rule_request import module_cluster

NO_NODE = ("not a Node of the cluster, so it gets nothing. If it has not joined yet, or has another name there, set "
           "its node_name to that name. If it has left the cluster, clean it with metal.nodenet.remove")


def find_candidates(action: Any, variables: Variables, cluster_file: str, node_name: object) -> list[str]:
    """Return ``node_candidates`` for the host of a task. If the inventory does not tell, ask the machine, once.

    Raises ``AnsibleError`` and ``ClusterFileError``.
    """
    host, candidates = str(variables.raw["inventory_hostname"]), node_candidates(cluster_file, node_name, variables)
    if candidates or host in STATE.identities or is_decision(node_name, host) or not node_index(cluster_file).names:
        return candidates
    try:
        answer = run_on_node(action, "metal.nodenet.identity", {}, variables.raw)
    finally:
        remove_sent_files(action)
    if answer.get("failed"):
        raise AnsibleActionFail(error_of(answer))
    STATE.identities.set(host, [answer["hostname"], answer["addresses"]])
    return node_candidates(cluster_file, node_name, variables)


def lacks_node(action: Any, variables: Variables, options: Options) -> bool:
    """Return whether a module's export has Nodes, and the host is none of them. Raises as :func:`find_candidates`."""
    is_write = (options.values.get("state") or "present") == "present"
    if task_of(action).delegate_to or options.values.get("saves") or not is_write:
        return False
    cluster = module_cluster(action, variables, options)
    if cluster is None or cluster.node_candidates or not node_index(cluster.file.path).names:
        return False
    return not find_candidates(action, variables, cluster.file.path, options.values.get("node_name"))


def note_host(host: str, is_left_out: bool) -> None:
    """Note the decision, for the summary and for the end of the command."""
    if is_left_out:
        STATE.without_node.add(host)
        return
    STATE.without_node.discard(host)
    if not STATE.has_node.get():
        STATE.has_node.set(True)


@atexit.register
def fail_without_nodes() -> None:
    """No task can decide this, because a later batch or play may have a Node. Tasks run no functions at their exit."""
    if (hosts := STATE.without_node.all()) and not STATE.has_node.get():
        exit_with_error(f"No host of this run is a Node of the cluster: {compact_hosts(sorted(hosts))}. Check that the "
                        "inventory and the export belong to the same cluster, or set node_name")
