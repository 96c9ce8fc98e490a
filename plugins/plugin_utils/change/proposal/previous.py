# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what the previous manifest of an object had. Only those fields are removed if the new one lacks them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, NamedTuple

from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from .objects import ApiObject, annotations_of

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
#: Calico can keep the metadata of ``projectcalico.org/v3`` in this annotation of the stored object.
_CALICO_METADATA = "projectcalico.org/metadata"
#: These managers remove what their previous manifest had, although they do not use server-side apply.
_CLIENT_SIDE_MANAGERS = ("helm", "kubectl-client-side-apply")
#: Owning one of these mappings does not mean owning its keys.
_SHARED_MAPPINGS = ("metadata", "labels", "annotations", "spec", "data")


class PreviousManifest(NamedTuple):
    """The fields that the last apply has set."""

    fields: ApiObject
    #: The manager in ``managedFields`` that has them. Empty if they come from kubectl's annotation.
    manager: str = ""


def last_applied(item: ApiObject | None) -> ApiObject:
    """Return the manifest in kubectl's annotation of an object; empty if there is none."""
    annotations = annotations_of(item)
    return _parsed(annotations.get(LAST_APPLIED)
                   or value_at(_parsed(annotations.get(_CALICO_METADATA)), "annotations", LAST_APPLIED))


def previous_manifest(live: ApiObject, manifest: ApiObject) -> PreviousManifest | None:
    """Return what the last apply has set; None if the object has no record of one.

    Of several managers, the one counts that has the most fields in common with the new manifest.
    """
    if recorded := last_applied(live):
        return PreviousManifest(recorded)
    entries = [entry for entry in mappings_among(value_at(live, "metadata", "managedFields"))
               if not entry.get("subresource")]
    paths = set(_paths(manifest))
    candidates = [PreviousManifest(_owned(live, mapping_in(entry, "fieldsV1")), str(entry.get("manager")))
                  for entry in entries
                  if entry.get("operation") == "Apply" or entry.get("manager") in _CLIENT_SIDE_MANAGERS]
    common = [len(paths.intersection(_paths(candidate.fields))) for candidate in candidates]
    return candidates[common.index(max(common))] if any(common) else None


def _parsed(text: Any) -> ApiObject:
    try:
        value = json.loads(text)
    except (TypeError, ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}


def _owned(value: ApiObject, fields: dict[str, Any]) -> ApiObject:
    """Return the part of a mapping that a set in the format FieldsV1 names."""
    owned = {}
    for name, inner in value.items():
        if f"f:{name}" not in fields:
            continue
        inner_fields = mapping_in(fields, f"f:{name}")
        if isinstance(inner, dict) and (inner_fields or name in _SHARED_MAPPINGS):
            inner = _owned(inner, inner_fields)
        elif isinstance(inner, list) and inner_fields:
            inner = list(_owned_items(mappings_among(inner), inner_fields))
        owned[name] = inner
    return owned


def _owned_items(items: list[ApiObject], fields: dict[str, Any]) -> Iterator[ApiObject]:
    for name in fields:
        identity = _parsed(name.removeprefix("k:"))
        for item in items:
            if identity and identity.items() <= item.items():
                yield {**_owned(item, mapping_in(fields, name)), **identity}


def _paths(value: ApiObject, prefix: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    for key, inner in value.items():
        if isinstance(inner, dict):
            yield from _paths(inner, (*prefix, key))
        else:
            yield (*prefix, key)
