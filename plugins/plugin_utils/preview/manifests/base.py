# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Pairs the manifests of the head with those of the base. Files, order and notation do not count."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import filterfalse
from typing import NamedTuple

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.cluster.lenient import mapping_in
from ...change.judge.remarks import Remark, RemarkLevel
from ...common.cluster.object_key import ObjectKey
from .objects import ApiObject, RejectedField, annotations_of, key_of

HELM_HOOK = "helm.sh/hook"
_TEST_HOOKS = ("test", "test-success", "test-failure")
#: The API group, and the key with a namespace unless the kind is known to have none.
_Identity = tuple[str, ObjectKey]


class Manifest(NamedTuple):
    """One object in a file."""

    key: ObjectKey
    file: str
    body: ApiObject
    #: The same object in the base; None if there is no base, or if it lacks the object.
    base: ApiObject | None = None
    #: Whether the namespace in ``key`` is not from the file.
    lacks_namespace: bool = False
    #: The whole object, if ``body`` has only the evaluated fields. It can have secrets.
    written: ApiObject | None = None

    def error(self, rejection: RejectedField, notes: Sequence[str] = ()) -> ClusterFileError:
        """Return the error that names file, object and field, for the caller to raise."""
        return ClusterFileError(". ".join([f"{self.file}: {self.key.title}: {rejection}", *notes]))

    def remark(self, level: RemarkLevel, text: str, warning: str) -> Remark:
        """Return a remark about the object."""
        services = (self.key.full_name,) if self.key.kind == "Service" else ()
        return Remark(level, text, warning, self.key, self.file, services)


class ComparedManifests(NamedTuple):
    """What a change does to the manifests. None of them is checked."""

    #: Also the new ones. Without a base, all of the head.
    changed: list[Manifest]
    deleted: list[Manifest]
    unchanged: list[Manifest]
    #: The new and changed ones that only ``helm test`` creates.
    tests: list[Manifest]
    #: The last manifest of each object of the base, without tests.
    base: list[Manifest]


def compare(head: list[Manifest], deleted: list[Manifest], base: list[Manifest], namespace: str) -> ComparedManifests:
    """Return the difference. ``deleted``: what is deleted first in any case. ``namespace``: of those that name none."""
    # Of several manifests for one object, the last one stays.
    previous, final, replaced = (_by_identity(manifests, namespace) for manifests in (base, head, deleted))
    whole_base = list(filterfalse(_is_test, previous.values()))
    for identity in replaced:
        previous.pop(identity, None)
    missing = [manifest._replace(base=manifest.body) for identity, manifest in previous.items()
               if identity not in final and not _is_test(manifest)]
    equal = {identity: manifest for identity, manifest in final.items()
             if identity in previous and _content(manifest) == _content(previous[identity])}
    sides = ComparedManifests([], [*deleted, *missing], list(equal.values()), [], whole_base)
    for manifest in head:
        identity = _identity(manifest, namespace)
        if identity in equal:
            continue
        earlier = previous.get(identity)
        if _is_test(manifest) and _is_test(earlier or manifest):
            sides.tests.append(manifest)
        elif earlier:
            sides.changed.append(manifest._replace(base=earlier.body))
            previous[identity] = manifest
        else:
            sides.changed.append(manifest)
    return sides


def _by_identity(manifests: list[Manifest], default_namespace: str) -> dict[_Identity, Manifest]:
    return {_identity(manifest, default_namespace): manifest for manifest in manifests}


def _identity(manifest: Manifest, default_namespace: str) -> _Identity:
    group = manifest.body["apiVersion"].rpartition("/")[0]
    if group == "crd.projectcalico.org":
        group = "projectcalico.org"
    if manifest.key.namespace or key_of(manifest.body):
        return group, manifest.key
    # The name of a kind is only a hint that it has no namespaces. The other side can name the default one.
    return group, manifest.key._replace(namespace=default_namespace)


def _content(manifest: Manifest) -> ApiObject:
    return {**manifest.body, "metadata": {**mapping_in(manifest.body, "metadata"), "namespace": None}}


def _is_test(manifest: Manifest) -> bool:
    """Return whether a manifest starts a test. Its pod often has the labels of the chart's Service."""
    return manifest.key.kind in ("Pod", "Job") and annotations_of(manifest.body).get(HELM_HOOK) in _TEST_HOOKS
