# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the floating IPs that the variables of the hosts ask for."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from ansible.errors import AnsibleError
from ansible.module_utils.common.validation import check_type_dict, check_type_list

from .....module_utils.felix.floating_ips.objects import named_mappings, read_endpoints, read_mappings
from .....module_utils.messages import one_line
from ....common.variables.settings import Variables, as_switch, audit_options, prefix_of
from .floating_ips import MappingOrigin, NodeMapping

_MODULE = "floating_ip"
_PREFIX = prefix_of(_MODULE)


def inventory_mappings(address: str, hosts: Iterable[tuple[str, Variables]], notes: list[str]) -> list[NodeMapping]:
    """Return the mappings of an address. ``hosts``: each node with its variables.

    A host with invalid variables gets a note, because the question need not concern a floating IP.
    """
    mappings: list[NodeMapping] = []
    problems: dict[str, str] = {}
    for node, variables in hosts:
        try:
            mappings += _of_host(address, node, variables)
        except (AnsibleError, TypeError, ValueError) as error:
            problems.setdefault(one_line(str(error)), node)
    notes += [f"The floating IPs in the variables of {node} could not be read: {text}"
              for text, node in list(problems.items())[:1]]
    return mappings


def _of_host(address: str, node: str, variables: Variables) -> Iterator[NodeMapping]:
    if not any(name.startswith((f"{_PREFIX}_mappings", f"{_PREFIX}_objects")) for name in variables.raw):
        return
    # A playbook that uses the role calico_nat by itself does not set node_calico_nat.
    if not (variables.is_on("node_calico_nat", True) and variables.is_on(_PREFIX, True)):
        return
    options = audit_options(_MODULE, variables).values
    if options.get("state") == "absent" or not as_switch(f"{_PREFIX}_enabled", options.get("enabled", True)):
        return
    entries = _dictionaries(options.get("mappings"))
    for floating in (*read_mappings(entries)[0], *read_endpoints(_dictionaries(options.get("objects")), node)[0]):
        if floating.external.text == address:
            yield NodeMapping(MappingOrigin.INVENTORY, node, floating.internal.text, ports=floating.keys.ports)
    for named in named_mappings(entries, []):
        if named.external.text == address:
            yield NodeMapping(MappingOrigin.INVENTORY, node, "", named.pod, ports=named.keys.ports)


def _dictionaries(value: Any) -> list[Any]:
    return [check_type_dict(entry) for entry in check_type_list(value or [])]
