# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps where the hosts of each play are, so that a review can find two that are the same machine.

These notes are no part of a host's record, because hosts that are down or beyond ``--limit`` have none.
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.cluster.file import ClusterFileError
from ...common.cluster.host_nodes import NodeIndex, node_index
from ...common.command_state import STATE
from ...common.run_store import once_per_run
from ...common.runtime.private_names import play_id, task_of, variables_in_play
from ...common.runtime.templating import with_variables
from ...common.selection.destinations import LOCAL, Destination, read_destination
from ...common.selection.host_pattern import hosts_beyond_limit
from ...common.selection.same_machines import Machine, machines_in
from ...common.variables.settings import Variables

#: As extra variables, these are meant only for the hosts within ``--limit``.
_OF_ONE_HOST = ("ansible_host", "ansible_ssh_host", "ansible_port", "ansible_ssh_port", "ansible_netns_name")


def note_machines(action: Any, variables: Variables, cluster_file: str = "") -> None:
    """Note the cluster file of the task's host. The first task of a play also notes the destinations of all hosts."""
    def note(_path: str) -> None:
        STATE.destinations.set({**(STATE.destinations.get() or {}), **_destinations(action, variables)})

    once_per_run(f"destinations {play_id(task_of(action).get_play())}", (), note)
    STATE.cluster_files.set(str(variables.raw["inventory_hostname"]), cluster_file)


def _destinations(action: Any, variables: Variables) -> dict[str, tuple[Destination, bool]]:
    task, destinations = task_of(action), {}
    hosts = list(map(str, variables.get("ansible_play_hosts_all")))
    is_redirected = any(name in variables.extra for name in _OF_ONE_HOST)
    others = set() if is_redirected else hosts_beyond_limit(variables, task)
    for host in (*hosts, *sorted(others)):
        # The files of a host beyond the limit can need another vault password.
        with suppress(AnsibleError):
            raw = {"ansible_port": task.get_play().port, **variables_in_play(task, host, hosts)}
            destination = read_destination(raw, with_variables(variables.templar, raw), str(task.connection))
            # With ansible-pull, all hosts are local, and each machine selects itself with a limit.
            if destination and not (destination.kind == LOCAL and host in others):
                destinations[host] = destination, host in others
    return destinations


def noted_machines(cluster_file: str = "") -> list[Machine]:
    """Return the hosts of all plays so far. ``cluster_file``: that of all hosts, if they have noted none."""
    files, notes = STATE.cluster_files.all(), STATE.destinations.get() or {}
    # A host that no task has read belongs to the cluster of the others, if they have only one.
    if not cluster_file and len(set(files.values())) == 1:
        cluster_file = next(iter(files.values()))
    by_file: dict[str, dict[str, Destination]] = defaultdict(dict)
    with_role = set(files)
    for host, (fields, is_beyond_limit) in notes.items():
        by_file[files.get(host) or cluster_file][host] = Destination(*fields)
        if is_beyond_limit:
            with_role.add(host)
    identities = STATE.machine_identities.all()
    machines = [machine for file, destinations in by_file.items()
                for machine in machines_in(destinations, _nodes_in(file), file)]
    # The variables of other connection plugins do not tell the destination.
    machines += [Machine(host, Destination("host", host)) for host in sorted(identities.keys() - notes.keys())]
    return [machine._replace(has_role=machine.host in with_role, identity=identities.get(machine.host, ""))
            for machine in machines]


def _nodes_in(cluster_file: str) -> NodeIndex:
    # The modules report a file that cannot be read.
    with suppress(ClusterFileError):
        if cluster_file:
            return node_index(cluster_file)
    return NodeIndex(())
