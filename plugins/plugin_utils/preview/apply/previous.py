# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds what the previous manifest of an object had. Only those fields are removed if the new one lacks them."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, NamedTuple

from ....module_utils.cluster.lenient import mapping_in, mappings_among, value_at
from ..manifests.manifests import Manifest
from ..manifests.objects import ApiObject, annotations_of
from .merge import port_identity
from .tools import Tool

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
#: Calico can keep the metadata of ``projectcalico.org/v3`` in this annotation of the stored object.
_CALICO_METADATA = "projectcalico.org/metadata"
#: Helm sets it on each object of a release.
_HELM_RELEASE = "meta.helm.sh/release-name"
#: In ``managedFields``, their names tell which tool an owner is.
TOOL_ANNOTATIONS = (LAST_APPLIED, _HELM_RELEASE)
#: Owning one of these mappings does not mean owning its keys.
_SHARED_MAPPINGS = ("metadata", "labels", "annotations", "spec", "data")


class PreviousManifest(NamedTuple):
    """The fields that the last apply has set."""

    fields: ApiObject
    #: Whether they come from ``managedFields``, which has defaults, and lacks what others have changed since.
    is_owned: bool = False


class _Owner(NamedTuple):
    """An entry of ``managedFields``. Its name says nothing, because each program can choose any."""

    fields: ApiObject
    is_server_side: bool
    #: The names of its annotations. That of kubectl can be missing from the object.
    annotations: frozenset[str]


def last_applied(item: ApiObject | None) -> ApiObject:
    """Return the manifest in kubectl's annotation of an object; empty if there is none."""
    annotations = annotations_of(item)
    return _parsed(annotations.get(LAST_APPLIED)
                   or value_at(_parsed(annotations.get(_CALICO_METADATA)), "annotations", LAST_APPLIED))


def previous_manifests(manifest: Manifest, live: ApiObject) -> dict[Tool, PreviousManifest]:
    """Return what each tool takes for the previous manifest; nothing if neither a base nor the object tells.

    Without a base, each tool has its own record in the object. A tool that has left none gets that of another.
    """
    if manifest.base is not None:
        return dict.fromkeys(Tool, PreviousManifest(manifest.base))
    records = {tool: PreviousManifest(owner.fields, is_owned=True)
               for tool, owner in _owners_by_tool(manifest, _owners(live)).items() if owner}
    if recorded := last_applied(live):
        records[Tool.KUBECTL] = PreviousManifest(recorded)
    if not records:
        return {}
    fallback = records.get(Tool.KUBECTL) or next(iter(records.values()))
    return {tool: records.get(tool, fallback) for tool in Tool}


def recorded_manifest(manifest: Manifest, live: ApiObject) -> ApiObject | None:
    """Return the manifest that an object has recorded; None if it has none.

    ``managedFields`` counts only for a Service, because the defaults of other kinds are not known.
    """
    records = previous_manifests(manifest._replace(base=None), live)
    record = records.get(Tool.KUBECTL)
    return record.fields if record and (manifest.key.kind == "Service" or not record.is_owned) else None


def fields_of_others(manifest: Manifest, live: ApiObject) -> list[ApiObject]:
    """Return what a server-side apply cannot remove, because others own it. It takes over from a client-side apply."""
    owners = _owners(live)
    own = _server_side_owner(owners, manifest.base or manifest.body)
    if own is None:
        return []
    return [owner.fields for owner in owners if owner is not own and LAST_APPLIED not in owner.annotations]


def _owners_by_tool(manifest: Manifest, owners: list[_Owner]) -> dict[Tool, _Owner | None]:
    updaters = [owner for owner in owners if not owner.is_server_side]
    kubectl, helm = (next((owner for owner in updaters if annotation in owner.annotations), None)
                     for annotation in TOOL_ANNOTATIONS)
    closest = _closest(owners, manifest.body)
    # Controllers create objects of the other kinds, so their closest owner need not come from a manifest.
    if helm is None and manifest.key.kind == "Service" and closest in updaters and closest is not kubectl:
        helm = closest
    return {Tool.KUBECTL: kubectl, Tool.SERVER_SIDE: _server_side_owner(owners, manifest.body), Tool.HELM: helm}


def _server_side_owner(owners: list[_Owner], body: ApiObject) -> _Owner | None:
    return _closest([owner for owner in owners if owner.is_server_side], body)


def _owners(live: ApiObject) -> list[_Owner]:
    owners = []
    for entry in mappings_among(value_at(live, "metadata", "managedFields")):
        if not entry.get("subresource"):
            fields = mapping_in(entry, "fieldsV1")
            annotations = mapping_in(mapping_in(fields, "f:metadata"), "f:annotations")
            owners.append(_Owner(_owned(live, fields), entry.get("operation") == "Apply",
                                 frozenset(name.removeprefix("f:") for name in annotations)))
    return owners


def _closest(owners: list[_Owner], body: ApiObject) -> _Owner | None:
    """Return the owner that has the most fields in common with a manifest; None if none has any."""
    paths = set(_paths(body))
    common = [len(paths.intersection(_paths(owner.fields))) for owner in owners]
    return owners[common.index(max(common))] if any(common) else None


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
    identities = {name: _parsed(name.removeprefix("k:")) for name in fields}
    for item in items:
        for name, identity in identities.items():
            if identity and identity.items() <= {"protocol": "TCP", **item}.items():
                yield {**_owned(item, mapping_in(fields, name)), **identity}


def _paths(value: ApiObject, prefix: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    for key, inner in value.items():
        if isinstance(inner, dict):
            yield from _paths(inner, (*prefix, key))
        elif key == "ports":
            # Each port can have another owner.
            for port in mappings_among(inner):
                yield from ((*prefix, key, str(port_identity(port))), (*prefix, key, str(port.get("name"))))
        else:
            yield (*prefix, key)
