# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warns if an item of a loop removes what the item before it has written.

The items of a loop over ``include_tasks`` run in different processes. So the last item of each task and node is kept in
a file, in the temporary directory that Ansible removes at its end.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils.commands.arguments import ARGUMENTS
from ....module_utils.messages import first_names
from ....module_utils.netfilter.model import FAMILIES

#: The options that have the entries of a module.
_INPUTS = {"kube_nat_chains": ("services", "endpoint_slices", "cluster"), "calico_masq": ("pools", "cluster"),
           "floating_ip": ("mappings", "objects", "cluster"),
           "service_loop_block": ("cidrs", "bgp_configuration", "cluster")}


def replaced_items(module: str, arguments: Mapping[str, Any], place: Sequence[object], folder: str) -> list[str]:
    """Record an item that has run, and return a warning if it lacks entries of the one before it.

    ``place``: identifies the task and the node. ``folder``: the temporary directory of this run of Ansible.
    """
    if module not in _INPUTS or (arguments.get("state") or "present") != "present" or arguments.get("saves"):
        return []
    if arguments.get("exclusive") is not None and not boolean(arguments["exclusive"], strict=False):
        return []
    names = [_name_of(entry) for option in _INPUTS[module] for entry in _as_list(arguments.get(option))]
    path = os.path.join(folder, "nodenet-loop-" + hashlib.sha256(repr([module, *place]).encode()).hexdigest())
    by_family: dict[str, list[str]] = {}
    with suppress(OSError, ValueError), open(path, encoding="utf-8") as file:
        by_family = json.load(file)
    families = _as_list(arguments.get("families")) or FAMILIES
    lost = sorted({name for family in families for name in by_family.get(family, ())}.difference(names))
    with suppress(OSError), open(path, "w", encoding="utf-8") as file:
        json.dump({**by_family, **dict.fromkeys(families, names)}, file)
    if not lost:
        return []
    remedy = ", or set exclusive: false" if "exclusive" in ARGUMENTS[module]["argument_spec"] else ""
    return [f"each item of this loop replaces all rules of {module}, so this item removes those for "
            f"{first_names(lost)}. Put all entries into one task{remedy}"]


def _as_list(value: Any) -> list[Any]:
    if isinstance(value, Mapping):
        return [value]
    return list(check_type_list(value)) if value else []


def _name_of(entry: Any) -> str:
    """Return what identifies an entry: a name, an address or a path."""
    if not isinstance(entry, Mapping):
        return str(entry)
    metadata = entry.get("metadata")
    if isinstance(metadata, Mapping) and metadata.get("name"):
        return "/".join(str(metadata[key]) for key in ("namespace", "name") if metadata.get(key))
    if isinstance(entry.get("items"), list):
        return " ".join(map(_name_of, entry["items"]))
    return str(entry.get("external") or entry.get("cidr"))
