# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the nulls and empty texts in the input of a module. The module judges them: see ``agent/lost_values.py``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ansible.module_utils.common.validation import check_type_list

from ....module_utils.blanks import Blank, ValuePath, identity, is_blank, leaves
from ....module_utils.cluster.kept_fields import KEPT_FIELDS
from ....module_utils.cluster.lenient import mapping_in
from ....module_utils.cluster.reduce import keep_fields
from .entry_lists import DEFAULT_KINDS
from .role_defaults import NODE_DEFAULTS, ROLE_DEFAULTS

#: The API server stores an empty text as the value of any key of these fields.
_TEXT_MAPPINGS = ("labels", "annotations", "data", "nodeInfo", "node_labels")
#: It also stores one in these fields of Calico's objects.
_TEXT_FIELDS = ("nodeSelector", "peerSelector", "interfaceExclude", "clusterType")
#: A controller sets this label on its EndpointSlices. An export can lack ``resourceVersion``.
_MANAGED_BY = "endpointslice.kubernetes.io/managed-by"


def blanks_in(option: str, spec: Mapping[str, Any], value: Any, names: Mapping[str, str]) -> Iterator[Blank]:
    """Yield the blanks in the value of an option. ``names``: the variables of options and of their entries."""
    if spec.get("type") == "list" and isinstance(value, str) and not is_blank(value):
        value = check_type_list(value)
    for (_option, *path), leaf in _blank_leaves(value, (option,), DEFAULT_KINDS.get(option, "")):
        steps = _steps(path)
        entry = names.get(option + steps[0]) if steps else None
        name = entry + "".join(steps[1:]) if entry else names.get(option, option) + "".join(steps)
        yield Blank(name, [option, *path], leaf is None)


def blanks_in_cluster(variable: str, objects: Sequence[Mapping[str, Any]]) -> Iterator[Blank]:
    """Yield the blanks in the objects of a variable that becomes a cluster file."""
    for index, item in enumerate(objects):
        for path, leaf in _blank_leaves(item, (), "") if item.get("kind") in KEPT_FIELDS else ():
            yield Blank(variable + "".join(_steps((index, *path))), ["cluster", identity(item), *path], leaf is None)


def is_role_default(name: str, raw: Any) -> bool:
    """Return whether a variable has the default of our roles. ``raw``: its value before templating.

    Where it matters who has set a value, the default of the role ``node`` is a template that no user would write.
    """
    if name in NODE_DEFAULTS:
        return bool(raw == NODE_DEFAULTS[name])
    return name in ROLE_DEFAULTS and raw is ROLE_DEFAULTS[name]


def _steps(path: ValuePath) -> list[str]:
    return [f"[{key}]" if isinstance(key, int) else f".{key}" for key in path]


def _blank_leaves(value: Any, path: tuple[Any, ...], default_kind: str) -> Iterator[tuple[tuple[Any, ...], Any]]:
    """Yield path and value of each blank. In a Kubernetes object, only the fields that modules read count."""
    if isinstance(value, (list, tuple)):
        for index, item in enumerate(value):
            yield from _blank_leaves(item, (*path, index), default_kind)
        return
    item = value if isinstance(value, Mapping) else {}
    if item.get("items"):
        yield from _blank_leaves(item["items"], (*path, "items"), default_kind)
        return
    fields = KEPT_FIELDS.get(str(item.get("kind") or default_kind), True)
    for place, leaf in leaves(keep_fields(value, fields), path):
        if is_blank(leaf) and not (_allows_empty_text(place) if leaf is not None else _is_null_of_server(item, place)):
            yield place, leaf


def _allows_empty_text(path: tuple[Any, ...]) -> bool:
    """Return whether an empty text is a value at this place of an object, or of the option ``node_labels``."""
    if len(path) < 2:
        return False
    is_port_name = path[-1] == "name" and path[-3:-2] == ("ports",)
    return is_port_name or path[-2] in _TEXT_MAPPINGS or path[-1] in _TEXT_FIELDS


def _is_null_of_server(item: Mapping[str, Any], path: tuple[Any, ...]) -> bool:
    """Return whether a null is part of an object as kubectl or the API server prints it."""
    metadata = mapping_in(item, "metadata")
    is_export = metadata.get("resourceVersion") or _MANAGED_BY in mapping_in(metadata, "labels")
    # An EndpointSlice without pods has null in these two fields.
    is_without_pods = "addressType" in item and path[-1] in ("endpoints", "ports")
    return path[-1] == "creationTimestamp" or bool(is_export and is_without_pods)
