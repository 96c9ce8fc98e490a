# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts what the modules' own tasks are given to the variables of the roles, from which all checks come."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.cluster.input import with_inline_services
from ....module_utils.netfilter.nftables.own_table import OWN_LISTS
from ...common.variables.entry_lists import ENTRY_LISTS
from ...common.variables.settings import CALICO_MODULES, EGRESS, KUBE_PROXY, prefix_of, role_variables
from ..export import Export, Item, plain, value
from ..nodes import Node
from ..variables import TASKS, UNLISTED, WITHOUT_EXPORT, InventoryHost, is_read
from .play_record import PlayRecord

_Options = Mapping[str, Any]


class HostWriters(NamedTuple):
    """What writes the rules of one host."""

    #: See ``PlayRecord.roles_of``.
    roles: Sequence[str]
    #: The module and the options of each task.
    tasks: Sequence[Sequence[Any]]

    @classmethod
    def of(cls, record: PlayRecord, host: str) -> HostWriters:
        """Return those that have run."""
        return cls(record.roles_of(host), [[task.module, task.options] for task in record.tasks if task.host == host])


def with_writers(host: InventoryHost, writers: HostWriters | None) -> InventoryHost:
    """Return a host with the variables for which the role would write the same. ``writers``: None if unknown."""
    variables = dict(host["variables"])
    if writers is None:
        return {**host, "variables": {**variables, UNLISTED: True}}
    # The two smaller roles import the role node.
    if "node" not in writers.roles or ("calico_nat" in writers.roles and "kube_nat" not in writers.roles):
        variables["node_kube_nat"] = False
    # The variables count only as far as a role has read them.
    node = Node("", variables, {})
    variables.update({prefix_of(module): bool(writers.roles) and node.runs_calico(module)
                      and node.switch(prefix_of(module), True) for module in CALICO_MODULES}, node_calico_nat=True)
    if not writers.roles:
        variables = {name: given for name, given in variables.items() if name not in ENTRY_LISTS}
    for module, options in writers.tasks:
        _add_task(variables, module, options)
    return {**host, "variables": {**variables, TASKS: writers.tasks},
            "names_services": bool(writers.roles and host.get("names_services"))
            or any(options.get("cluster") for _module, options in writers.tasks)}


def _add_task(variables: dict[str, Any], module: str, options: _Options) -> None:
    is_absent = options.get("state") == "absent"
    # A task for one family leaves the entries of the other.
    is_whole = boolean(options.get("exclusive", True), strict=False) and not options.get("families")
    for option, name in role_variables(module).items():
        if name in ENTRY_LISTS:
            earlier = check_type_list(variables.pop(name, []))
            if option in options or (earlier and not is_whole):
                variables[name] = joined_entries([] if is_whole else earlier, options.get(option, []), is_absent)
        elif option in options and option != "state" and is_read(name):
            variables[name] = options[option]
    _switch(variables, module, options, is_on=not (is_absent and is_whole))


def joined_entries(earlier: Sequence[Any], given: Any, is_absent: bool) -> list[Any]:
    """Return a list after a task with ``exclusive: false`` has added or removed some entries."""
    entries = [given] if isinstance(given, dict) else check_type_list(given)
    replaced = set(map(_key, entries))
    kept = [entry for entry in earlier if _key(entry) not in replaced]
    return kept if is_absent else [*kept, *entries]


def _switch(variables: dict[str, Any], module: str, options: _Options, is_on: bool) -> None:
    if module not in OWN_LISTS:
        variables["node_kube_nat" if module == KUBE_PROXY else prefix_of(module)] = is_on
    if not options.get("cluster") and (variables.get(EGRESS) or options.get("mappings")):
        variables[WITHOUT_EXPORT] = True


def _key(entry: Any) -> str:
    """Return what two entries have in common if the second replaces the first."""
    if external := value(entry, "external"):
        return plain(external)
    names = [value(entry, "metadata", "namespace"), value(entry, "metadata", "name"), value(entry, "cidr"),
             value(entry, "from"), value(entry, "to")]
    return json.dumps(names if any(names) else entry, sort_keys=True)


def export_of(items: Iterable[Item], hosts: Mapping[str, Mapping[str, Any]]) -> Export:
    """Return the objects. If a task lists its own Services, these replace those of the export."""
    for variables in hosts.values():
        if TASKS in variables and "kube_nat_services" in variables:
            return Export(with_inline_services(list(items), variables["kube_nat_services"],
                                               variables.get("kube_nat_endpoint_slices")), has_services_of_task=True)
    return Export(items)
