# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the manifests of a proposal, and checks what can be checked without the cluster."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.kept_fields import KEPT_FIELDS
from ....module_utils.cluster.lenient import mapping_in, mappings_among
from ....module_utils.cluster.misspellings import meant_key
from ....module_utils.cluster.reduce import keep_fields
from ....module_utils.messages import short_repr
from ...change.judge.remarks import Remark
from ...common.cluster.object_key import ObjectKey
from .base import Manifest, compare
from .documents import PathContent, no_manifest, read_path
from .field_types import TEXT, check_fields
from .kustomize import kustomization_remarks, refuse_patches
from .objects import API_VERSIONS, NAMESPACED_KINDS, ApiObject, RejectedField, key_of, spec_of
from .schemas import SCHEMAS, SHORT_NAME
from .templates import can_have_pods

__all__ = ["PROXY_CONFIG", "Manifest", "Manifests", "ObjectEdit", "edits_of_cluster", "evaluated_part",
           "read_manifests", "valid_evaluated"]

PROXY_CONFIG = ObjectKey("ConfigMap", "kube-system", "kube-proxy")
#: The other fields of these kinds can have secrets, and no rule depends on them.
_EVALUATED_FIELDS = {kind: {**KEPT_FIELDS[kind], "metadata": True} for kind in ("Pod", "ConfigMap")}
#: Common kinds without namespaces, by the beginning or the end of their names. Only their titles depend on this.
_CLUSTER_PREFIXES = ("Cluster", "Global", "CustomResourceDefinition", "APIService", "BGP", "ServiceCIDR",
                     "CiliumClusterwide", "Installation")
_CLUSTER_SUFFIXES = ("Class", "WebhookConfiguration", "PersistentVolume", "HostEndpoint", "Namespace",
                     "AdminNetworkPolicy")


class ObjectEdit(NamedTuple):
    """A new, changed or deleted object of any kind. One that is not evaluated is unchecked, and can have secrets."""

    key: ObjectKey
    api_version: str
    file: str
    #: If it is evaluated, the cluster's object. If not, the manifest in the base, or the one that names the deletion.
    #: None if there is no such thing.
    old: ApiObject | None
    #: If it is evaluated, the object that would be stored. If not, the manifest. None if the object is deleted.
    new: ApiObject | None
    is_evaluated: bool = False

    @property
    def group(self) -> str:
        """The API group; empty for the core group."""
        return self.api_version.rpartition("/")[0]


@dataclass(frozen=True)
class Manifests:
    """The content of the files of a proposal."""

    applied: tuple[Manifest, ...]
    deleted: tuple[Manifest, ...]
    #: The objects that are not merged into those of the cluster.
    others: tuple[ObjectEdit, ...] = field(repr=False)
    notes: tuple[str, ...]
    #: The objects of any kind that are equal in the base and the head. They are unchecked, and can have secrets.
    unchanged: tuple[Manifest, ...] = field(default=(), repr=False)
    #: Whether a base was given. If not, each manifest is here, also one that changes nothing.
    has_base: bool = False
    #: Whether an object that can change names no namespace, and the user has given none.
    assumes_namespace: bool = False
    remarks: tuple[Remark, ...] = ()
    #: All objects of the base. They are unchecked, and can have secrets.
    base: tuple[Manifest, ...] = field(default=(), repr=False)

    @property
    def namespaces(self) -> set[str]:
        """The namespaces of the objects that can change. An object without one adds the empty text."""
        return {key.namespace for key, *_rest in (*self.applied, *self.deleted, *self.others)}

    @property
    def kinds(self) -> frozenset[str]:
        """The evaluated kinds in the files."""
        return frozenset(manifest.key.kind for manifest in (*self.applied, *self.deleted))

    @property
    def workload_namespaces(self) -> set[str]:
        """The namespaces in which workloads change."""
        return {edit.key.namespace for edit in self.others if can_have_pods(edit.old, edit.new)}

    @property
    def needs_pods(self) -> bool:
        """Whether the result can depend on Pods. A Service can keep a selector that its manifest lacks."""
        return bool(self.workload_namespaces) or not self.kinds.isdisjoint(("Pod", "IPPool")) or any(
            manifest.key.kind == "Service" and spec_of(manifest.body).get("type") != "ExternalName"
            for manifest in self.applied)


def read_manifests(applied: Sequence[str], deleted: Sequence[str], namespace: str = "", base: Sequence[str] = (),
                   assumed_namespace: str = "default") -> Manifests:
    """Return the manifests in files and directories. With the paths of a ``base``, only those that differ from it.

    ``namespace`` is for the manifests that name none, and ``assumed_namespace`` takes its place if it is empty. Raises
    ``ClusterFileError`` with the file, the object and the field.
    """
    default = namespace or assumed_namespace
    if not SHORT_NAME.accepts(default):
        raise ClusterFileError(f"The namespace {short_repr(default)} is not {SHORT_NAME.description}")
    _check_base(base, applied)
    head, removed, before = _read_head(applied, base), _read(deleted, False), _read(base, True)
    _check_contents(head, removed, before)
    if base and not head.objects and not before.objects:
        raise no_manifest(", ".join(applied))
    notes = [*head.notes, *removed.notes, *(() if before.objects else before.notes)]
    if not base:
        notes += [f"{file} is not evaluated. To include it, preview the output of kustomize build"
                  for file in (*head.kustomizations, *removed.kustomizations)]
    sides = compare(_manifests_in(head, default), _manifests_in(removed, default), _manifests_in(before, default),
                    default)
    notes += [f"{manifest.key.title} is a test of Helm, which no release creates" for manifest in sides.tests]
    evaluated, others = _split(sides.changed, False)
    deletions, other_deletions = _split(sides.deleted, True)
    changing = (*sides.changed, *sides.deleted)
    return Manifests(
        evaluated, deletions, (*others, *other_deletions), tuple(notes), tuple(sides.unchanged), bool(base),
        not namespace and any(manifest.lacks_namespace for manifest in changing),
        tuple(kustomization_remarks(head.kustomizations, before.kustomizations if base else None, bool(changing))),
        tuple(sides.base))


def _check_base(base: Sequence[str], applied: Sequence[str]) -> None:
    for path in base:
        if not os.path.exists(path):
            raise ClusterFileError(f"The base {path} does not exist. If there were no manifests before this change, "
                                   "give an empty file or directory")
        inner = Path(path).resolve()
        for outer in {Path(directory).resolve() for directory in applied}.intersection(inner.parents):
            if not any(part.startswith(".") for part in inner.relative_to(outer).parts):
                raise ClusterFileError(f"The base {path} is inside {outer}, so its manifests would also be in the "
                                       "head. Move it out of that directory")


def _check_contents(head: PathContent, removed: PathContent, before: PathContent) -> None:
    old_mistakes = [document.content for document in before.broken]
    for document in (*head.broken, *removed.broken):
        if document.content not in old_mistakes:
            raise ClusterFileError(document.error)
    refuse_patches([file for content in (head, removed, before) for file, _item in content.objects])


def _read_head(paths: Sequence[str], base: Sequence[str]) -> PathContent:
    """Return the head. Of several paths, a missing one needs its name in the base, or a typo would hide manifests."""
    gone = [path for path in paths if not os.path.lexists(path)
            and any(len(paths) == 1 or Path(path).name == Path(old).name for old in base)]
    head = _read([path for path in paths if path not in gone], bool(base))
    head.notes.extend(f"{path} does not exist, so its manifests count as deleted" for path in gone)
    return head


def _read(paths: Sequence[str], may_be_empty: bool) -> PathContent:
    contents = [read_path(path, may_be_empty) for path in dict.fromkeys(paths)]
    return PathContent([pair for content in contents for pair in content.objects],
                       [file for content in contents for file in content.kustomizations],
                       [note for content in contents for note in content.notes],
                       [document for content in contents for document in content.broken])


def _manifests_in(content: PathContent, default_namespace: str) -> list[Manifest]:
    manifests = []
    for file, item in content.objects:
        key = _written_key(item, default_namespace)
        lacks_namespace = bool(key.namespace) and not mapping_in(item, "metadata").get("namespace")
        manifests.append(Manifest(key, file, item, lacks_namespace=lacks_namespace))
    return manifests


def _split(manifests: Iterable[Manifest], is_deleted: bool) -> tuple[tuple[Manifest, ...], list[ObjectEdit]]:
    """Return the checked manifests that are evaluated, and the others."""
    evaluated, others = [], []
    for manifest in manifests:
        try:
            if _is_evaluated(manifest, is_deleted):
                evaluated.append(_checked(manifest, is_deleted))
                continue
        except RejectedField as rejection:
            # A mistake in the base must not stop the change that removes it.
            if not is_deleted or manifest.base is None:
                raise manifest.error(rejection) from None
        old, new = (manifest.body, None) if is_deleted else (manifest.base, manifest.body)
        others.append(ObjectEdit(manifest.key, manifest.body["apiVersion"], manifest.file, old, new))
    return tuple(evaluated), others


def valid_evaluated(manifests: Iterable[Manifest]) -> Iterator[Manifest]:
    """Yield those of some unchecked manifests that are evaluated and valid."""
    for manifest in manifests:
        with suppress(RejectedField):
            if _is_evaluated(manifest, is_deleted=False):
                yield _checked(manifest, is_deleted=False)


def edits_of_cluster(items: Iterable[Any]) -> Iterator[ObjectEdit]:
    """Yield the objects of a cluster that no proposal evaluates, each as an edit that changes nothing."""
    for item in mappings_among(list(items)):
        if isinstance(item.get("kind"), str) and isinstance(item.get("apiVersion"), str) and not key_of(item):
            yield ObjectEdit(_written_key(item, "default"), item["apiVersion"], "the cluster", item, item)


def evaluated_part(kind: str, item: ApiObject) -> ApiObject:
    """Return the fields of a manifest that a proposal applies."""
    part: ApiObject = keep_fields(item, _EVALUATED_FIELDS.get(kind, True))
    return part


def _written_key(item: ApiObject, default_namespace: str) -> ObjectKey:
    """Return the identity of any object, also of an invalid one."""
    kind, metadata = item["kind"], mapping_in(item, "metadata")
    namespace = _text(metadata.get("namespace")) or default_namespace
    if item["apiVersion"] in API_VERSIONS.get(kind, ()):
        has_namespace = kind in NAMESPACED_KINDS
    else:
        has_namespace = bool(metadata.get("namespace")) or not (
            kind.startswith(_CLUSTER_PREFIXES) or kind.endswith(_CLUSTER_SUFFIXES))
    name = _text(metadata.get("name")) or _text(metadata.get("generateName")) or "without a name"
    return ObjectKey(kind, namespace if has_namespace else "", name)


def _text(value: Any) -> str:
    return value if isinstance(value, str) else ""


def _is_evaluated(manifest: Manifest, is_deleted: bool) -> bool:
    """Return whether rules can follow from a manifest. Raises ``RejectedField`` for a mistyped kind or version."""
    kind, version = manifest.key.kind, manifest.body["apiVersion"]
    if not kind.isascii():
        raise RejectedField("kind", f"{short_repr(kind)} has characters that are not ASCII")
    if version not in API_VERSIONS.get(kind, ()):
        group = version.rpartition("/")[0]
        is_known_group = "." not in group or group.endswith(("discovery.k8s.io", "networking.k8s.io",
                                                             "projectcalico.org"))
        # calicoctl has a kind Node of its own.
        if is_known_group and kind in API_VERSIONS and (kind, group) != ("Node", "projectcalico.org"):
            raise RejectedField("apiVersion", f"{short_repr(version)} is not {' or '.join(API_VERSIONS[kind])}")
        if is_known_group and kind not in API_VERSIONS and (meant := meant_key(kind, tuple(API_VERSIONS))):
            raise RejectedField("kind", f"{short_repr(kind)} is unknown. Did you mean {meant}?")
        return False
    if kind == "ConfigMap":
        return manifest.key == PROXY_CONFIG
    if kind == "Pod" and mapping_in(manifest.body, "metadata").get("generateName"):
        return key_of(manifest.body) is not None
    return is_deleted or kind != "Namespace"


def _checked(manifest: Manifest, is_deleted: bool) -> Manifest:
    """Return a valid manifest with its namespace. Of one that is deleted, only the identity counts."""
    key, body = manifest.key, manifest.body
    manifest = manifest._replace(base=manifest.base and evaluated_part(key.kind, manifest.base))
    if is_deleted:
        check_fields(keep_fields(body, {"metadata": {"name": True, "namespace": True}}), {"metadata": {
            "name": SCHEMAS.get(key.kind, SCHEMAS["Service"])["metadata"]["name"], "namespace": TEXT}})
    else:
        check_fields(body, SCHEMAS[key.kind])
    if key_of(body) is None:
        raise RejectedField("metadata.name", "is missing")
    if is_deleted:
        return manifest._replace(body={"apiVersion": body["apiVersion"]})
    metadata = {name: value for name, value in body["metadata"].items() if name != "namespace"}
    if key.namespace:
        metadata["namespace"] = key.namespace
    return manifest._replace(body=evaluated_part(key.kind, {**body, "metadata": metadata}), written=body)
