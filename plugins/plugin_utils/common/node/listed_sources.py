# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads from the variables of all nodes which source addresses they give to pods, and which nodes have a filter.

The nodes are the hosts of the play, whatever its limit is, and the other hosts of the inventory that are Nodes of the
export. Without Nodes, they are the other hosts that have such variables.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from ansible.errors import AnsibleError

from ....module_utils.cluster.pod_sources import SOURCE_OPTIONS, sources_of
from ....module_utils.netfilter.nftables.own_table import EGRESS_MODULE
from ..cluster.host_nodes import InventoryHost, node_index
from ..command_state import STATE
from ..run_store import once_per_run
from ..runtime.private_names import task_id
from ..selection.host_pattern import hosts_beyond_limit
from ..variables.entry_lists import parts_of
from ..variables.host_variables import variables_of_hosts
from ..variables.settings import INGRESS, Variables, calico_modules, role_variables


class ListedSources(NamedTuple):
    """What the variables say."""

    addresses: Sequence[str]
    #: The hosts that have ingress entries.
    filters: Sequence[str]
    #: The nodes that the play does not have, and those whose variables cannot be read.
    unread: Sequence[str]


def read_listed(task: Any, variables: Variables, export: str) -> ListedSources:
    """Return the answer for the play of a task. It is slow in a large inventory. ``export``: may be empty."""
    in_play = set(map(str, variables.raw["ansible_play_hosts_all"]))
    beyond = hosts_beyond_limit(variables, task)
    addresses, filters, unread = set[str](), [], set(beyond)
    for host, of_host in _nodes(variables, in_play | beyond, export):
        if host not in in_play:
            unread.add(host)
        # The tasks of that host report invalid variables. One can also need the facts of its host.
        try:
            if any(map(of_host.read, _names(INGRESS, of_host))):
                filters.append(host)
            addresses.update(_sources_of_host(of_host))
        except (AnsibleError, ValueError):
            unread.add(host)
    return ListedSources(sorted(addresses), sorted(filters), sorted(unread))


def _nodes(variables: Variables, of_play: set[str], export: str) -> Iterator[tuple[str, Variables]]:
    """Yield each node with its variables. The files of a host outside the run can need another vault password."""
    try:
        yield from variables_of_hosts(variables, of_play).items()
    except AnsibleError:
        yield from variables_of_hosts(variables, variables.raw["ansible_play_hosts_all"]).items()
    inventory, has_nodes = variables.raw["groups"]["all"], bool(export and node_index(export).names)
    for host in set(map(str, inventory)).difference(of_play):
        with suppress(AnsibleError):
            of_host = variables.of_values(dict(variables.raw["hostvars"].raw_get(host)))
            if not any(_names(name, of_host) for name in (INGRESS, *map(_variable_of, SOURCE_OPTIONS))):
                continue
            known = InventoryHost(str(of_host.get("node_name") or host), str(of_host.get("ansible_host") or ""))
            if not has_nodes or node_index(export).candidates(known):
                yield host, of_host


def _variable_of(module: str) -> str:
    return role_variables(module)[SOURCE_OPTIONS[module]]


def _names(name: str, variables: Variables) -> list[str]:
    return [part for part in (name, *parts_of(name, variables.raw)) if part in variables.raw]


def _sources_of_host(variables: Variables) -> Iterator[str]:
    for module, option in SOURCE_OPTIONS.items():
        names = _names(_variable_of(module), variables)
        if names and (module == EGRESS_MODULE or module in calico_modules(variables.with_defaults(), has_calico=True)):
            for name in names:
                yield from sources_of(module, {option: variables.with_defaults().read(name)})


def note_task_sources(host: str, module: str, options: Mapping[str, Any]) -> None:
    """Tell the filters that the command writes later about the sources of a user's task."""
    if module in SOURCE_OPTIONS:
        key = f"{host} {module}"
        STATE.task_sources.set(key, sorted({*(STATE.task_sources.get(key) or ()), *sources_of(module, options)}))


def sources_of_tasks() -> list[str]:
    """Return all that :func:`note_task_sources` has got."""
    return sorted(set().union(*STATE.task_sources.all().values()))


def request_of_own_task(task: Any, variables: Variables, export: str) -> dict[str, Any]:
    """Return the request for ``PodSources.after_run``. A task cannot know which tasks follow it."""
    listed = once_per_run(f"listed sources {task_id(task)}", (), lambda _path: read_listed(task, variables, export))
    return {"listed": sorted({*listed.addresses, *sources_of_tasks()}),
            "is_partial": bool(listed.unread) or not STATE.task_sources.all()}
